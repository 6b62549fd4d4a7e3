<?php
require 'Illuminate/autoload.php';

use Illuminate\Auth\{EloquentUserProvider, GenericUser};
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Foundation\{Application, Exceptions\Handler, Http\Kernel};
use Illuminate\Http\{Request, Response};
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Support\Facades\{Auth, Route};

/** The users are in no database. */
class Everybody extends EloquentUserProvider
{
    public function __construct() {}

    public function retrieveById($id)
    {
        return new GenericUser(['id' => $id, 'remember_token' => null]);
    }
}

class PlainErrors extends Handler
{
    public function report(Throwable $error) {}

    public function render($request, Throwable $error)
    {
        return new Response($error->getMessage(), 500);
    }
}

function addRoutes()
{
    Route::get('/form', fn () => csrf_token());
    Route::get('/sign-in', function (Request $request) {
        if ($request->token !== csrf_token()) return new Response('', 403);
        Auth::loginUsingId((int) $request->query('user'));
        return 'ok';
    });
    Route::get('/me', fn () => (Auth::id() ?? 'nobody') . ' ' . session('cart'));
    Route::get('/add', function (Request $request) {
        if ($request->wait) file_get_contents($request->wait);
        session(['cart' => session('cart') . $request->item]);
        return 'ok';
    });
    Route::get('/sign-out', function (Request $request) {
        Auth::logout();
        $request->session()->invalidate();
        return 'ok';
    });
}

$app = new Application(__DIR__);
$app->singleton(ExceptionHandler::class, PlainErrors::class);
$app->booted(function () {
    Auth::provider('everybody', fn () => new Everybody());
    Route::middleware(StartSession::class)->group(fn () => addRoutes());
});
$app->make(Kernel::class)->handle(Request::capture())->send();
