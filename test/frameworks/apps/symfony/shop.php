<?php
require 'Symfony/Bundle/FrameworkBundle/autoload.php';
require 'Symfony/Component/Yaml/autoload.php';

use Symfony\Bundle\FrameworkBundle\{FrameworkBundle, Kernel\MicroKernelTrait};
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpFoundation\{Request, Response};
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator;

class Shop extends Kernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        return [new FrameworkBundle()];
    }

    protected function configureContainer(ContainerConfigurator $container): void
    {
        $container->import('framework.yaml');
    }

    protected function configureRoutes(RoutingConfigurator $routes): void
    {
        $routes->add('page', '/{page}')->controller([$this, 'page']);
    }

    public function page(Request $request, string $page): Response
    {
        [$session, $query] = [$request->getSession(), $request->query];
        $cart = $session->get('cart');
        switch ($page) {
            case 'form':
                $session->set('token', $session->get('token', bin2hex(random_bytes(16))));
                return new Response($session->get('token'));
            case 'sign-in':
                if ($query->get('token') !== $session->get('token')) return new Response('', 403);
                $session->migrate(true);
                $session->set('user', $query->get('user'));
                break;
            case 'me':
                return new Response($session->get('user', 'nobody') . " $cart");
            case 'add':
                if ($query->has('wait')) file_get_contents($query->get('wait'));
                $session->set('cart', $cart . $query->get('item'));
                break;
            case 'sign-out':
                $session->invalidate();
        }
        return new Response('ok');
    }
}

(new Shop('prod', false))->handle(Request::createFromGlobals())->send();
