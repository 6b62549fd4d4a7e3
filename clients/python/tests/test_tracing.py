import pytest
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.trace import SpanKind, StatusCode
from rig import Rig, next_line

from spillway import Demand, RetryableError, SpillwayError, Worker, current_attempt
from spillway.testing import Environment


def test_an_add_and_each_attempt_have_a_span_in_the_callers_trace(rig: Rig) -> None:
    exporter, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    trace.set_tracer_provider(provider)
    rig.stack.callback(provider.shutdown)
    tracer = trace.get_tracer("test")

    def work(_: None) -> None:
        if current_attempt().attempt == 1:
            raise RetryableError("LATER", "not now")
        tracer.start_span("query").end()

    rig.work(work)
    demand = rig.demand()
    with tracer.start_as_current_span("request"):
        handle = demand.add(None, kind="page")
    handle.result()
    with pytest.raises(SpillwayError):
        demand.add(None, priority=11)

    request, send, failed, process, query, refused = sorted(
        exporter.get_finished_spans(), key=lambda span: span.start_time or 0
    )
    for child, parent in [(send, request), (failed, send), (process, send), (query, process)]:
        assert child.parent is not None
        assert child.parent.span_id == parent.context.span_id
        assert child.context.trace_id == request.context.trace_id
    for span, operation, kind in [
        (send, "send", SpanKind.PRODUCER),
        (process, "process", SpanKind.CONSUMER),
    ]:
        assert (span.name, span.kind) == (f"{operation} {rig.name}", kind)
        assert span.status.is_ok
        assert span.attributes == {
            "messaging.system": "spillway",
            "messaging.destination.name": rig.name,
            "messaging.operation.name": operation,
            "messaging.operation.type": operation,
            "messaging.message.id": handle.id,
            "spillway.job.kind": "page",
        }
    for span, code in [(failed, "LATER"), (refused, "INVALID_ARGUMENT")]:
        assert span.status.status_code == StatusCode.ERROR
        assert (span.attributes or {})["error.type"] == code

    exporter.clear()
    for handle in demand.add_many([1, 2]):
        handle.result()
    spans = exporter.get_finished_spans()
    (batch,) = [span for span in spans if span.kind == SpanKind.PRODUCER]
    assert (batch.attributes or {})["messaging.batch.message_count"] == 2
    parents = [span.parent and span.parent.span_id for span in spans if span.name == process.name]
    assert parents == [batch.context.span_id] * 4

    # A process has one provider, so this test also covers the sleeps of a parent.
    exporter.clear()
    with Environment(worker := Worker()):
        jobs = Demand("jobs")
        worker.capability("jobs")(lambda it: it and current_attempt().batch("all", jobs, [0]).done)
        jobs.add(1).result()
    _, page, parent, child, _ = spans = exporter.get_finished_spans()
    assert [it.parent and it.parent.span_id for it in (page, child)] == [
        it.context.span_id for it in (parent, page)
    ]
    assert all(it.status.is_ok and not it.events for it in spans)


def test_without_opentelemetry_a_traceparent_is_passed_on(rig: Rig) -> None:
    traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
    rig.work(lambda _: current_attempt().traceparent)
    program = rig.program(
        rig.producer_socket,
        f"print(spillway.Demand(NAME, CONTRACT).add(1, traceparent={traceparent!r}).result())",
        without="opentelemetry",
    )
    assert next_line(program) == traceparent
