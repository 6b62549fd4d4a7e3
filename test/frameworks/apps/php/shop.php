<?php
if (!session_start()) {
    http_response_code(503);
    exit;
}
$page = 'ok';
switch (strtok($_SERVER['REQUEST_URI'], '?')) {
    case '/form':
        $page = $_SESSION['token'] ??= bin2hex(random_bytes(16));
        break;
    case '/sign-in':
        if ($_GET['token'] !== ($_SESSION['token'] ?? null)) {
            http_response_code(403);
            break;
        }
        session_regenerate_id(true);
        $_SESSION['user'] = $_GET['user'];
        break;
    case '/me':
        $page = ($_SESSION['user'] ?? 'nobody') . ' ' . ($_SESSION['cart'] ?? '');
        break;
    case '/add':
        if (isset($_GET['wait'])) file_get_contents($_GET['wait']);
        $_SESSION['cart'] = ($_SESSION['cart'] ?? '') . $_GET['item'];
        break;
    case '/sign-out':
        session_destroy();
        break;
}
session_write_close();
echo $page;
