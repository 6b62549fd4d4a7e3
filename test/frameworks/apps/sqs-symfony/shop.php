<?php
use Symfony\Component\DependencyInjection\ServiceLocator;
use Symfony\Component\EventDispatcher\EventDispatcher;
use Symfony\Component\Messenger;
use Symfony\Component\Messenger\Bridge\AmazonSqs\Transport\AmazonSqsTransportFactory;

foreach (['Messenger', 'Messenger/Bridge/AmazonSqs', 'EventDispatcher', 'DependencyInjection'] as $it) {
    require "Symfony/Component/$it/autoload.php";
}

class Mail
{
    public function __construct(public string $name) {}
}

$serializer = new Messenger\Transport\Serialization\PhpSerializer();
$transport = (new AmazonSqsTransportFactory())->createTransport(getenv('MESSENGER_TRANSPORT_DSN'), [], $serializer);
foreach (array_slice($argv, 1) as $name) {
    $stamps = [new Messenger\Stamp\DelayStamp(['delayed' => 20000, 'late' => 3600000][$name] ?? 0)];
    $transport->send(new Messenger\Envelope(new Mail($name), $stamps));
}
if ($argc > 1) exit;

$handle = fn (Mail $mail) => @file_get_contents(getenv('WITNESS') . $mail->name) ?: throw new Exception('failed');
$handlers = new Messenger\Handler\HandlersLocator([Mail::class => [$handle]]);
$bus = new Messenger\MessageBus([new Messenger\Middleware\HandleMessageMiddleware($handlers)]);
$locatorOf = fn ($it) => new ServiceLocator(['sqs' => fn () => $it]);
$events = new EventDispatcher();
$events->addSubscriber(new Messenger\EventListener\SendFailedMessageForRetryListener(
    $locatorOf($transport),
    $locatorOf(new Messenger\Retry\MultiplierRetryStrategy()),
));
(new Messenger\Worker(['sqs' => $transport], $bus, $events))->run();
