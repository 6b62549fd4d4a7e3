<?php
return [
    'redis' => [
        'client' => 'phpredis',
        'sessions' => ['url' => env('SPILLWAY_REDIS_URL')],
    ],
];
