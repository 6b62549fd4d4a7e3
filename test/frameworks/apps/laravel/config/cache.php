<?php
// The locks of `block` are taken in the default store.
return [
    'default' => 'redis',
    'stores' => ['redis' => ['driver' => 'redis', 'connection' => 'sessions']],
    'prefix' => 'shop_cache',
];
