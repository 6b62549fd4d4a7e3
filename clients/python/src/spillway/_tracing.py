"""OpenTelemetry spans by the messaging conventions, if `opentelemetry-api` is installed.

Source: https://opentelemetry.io/docs/specs/semconv/messaging/messaging-spans/
"""

from collections.abc import Iterator
from contextlib import contextmanager

try:
    from opentelemetry import trace
    from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator
except ImportError:
    _tracer = None
else:
    _tracer = trace.get_tracer("spillway")
    _propagator = TraceContextTextMapPropagator()


class Span:
    """What the caller of `span` reads and fills in."""

    def __init__(self, traceparent: str | None) -> None:
        self.traceparent = traceparent
        self.id: str | None = None
        self.batch_size: int | None = None


@contextmanager
def span(operation: str, name: str, traceparent: str | None, kind: object) -> Iterator[Span]:
    """Runs a block in a span `send NAME` or `process NAME`.

    Its parent is `traceparent`, or else the current span.
    """
    facts = Span(traceparent)
    if _tracer is None:
        yield facts
        return
    with _tracer.start_as_current_span(
        f"{operation} {name}",
        _propagator.extract({"traceparent": traceparent}) if traceparent else None,
        trace.SpanKind.PRODUCER if operation == "send" else trace.SpanKind.CONSUMER,
        {
            "messaging.system": "spillway",
            "messaging.destination.name": name,
            "messaging.operation.name": operation,
            "messaging.operation.type": operation,
        },
    ) as current:
        if isinstance(kind, str):
            current.set_attribute("spillway.job.kind", kind)
        carrier: dict[str, str] = {}
        _propagator.inject(carrier)
        facts.traceparent = carrier.get("traceparent", traceparent)
        try:
            yield facts
        except Exception as error:
            code = getattr(error, "code", None)
            current.set_attribute("error.type", code if type(code) is str else type(error).__name__)
            raise
        finally:
            if facts.id is not None:
                current.set_attribute("messaging.message.id", facts.id)
            if facts.batch_size is not None:
                current.set_attribute("messaging.batch.message_count", facts.batch_size)
