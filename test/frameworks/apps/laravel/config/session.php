<?php
return [
    'driver' => 'redis',
    'connection' => 'sessions',
    'lifetime' => 120,
    'expire_on_close' => false,
    'encrypt' => false,
    'lottery' => [2, 100],
    'cookie' => 'shop_session',
    'path' => '/',
    'domain' => null,
    'secure' => false,
    'block' => (bool) env('BLOCK'),
];
