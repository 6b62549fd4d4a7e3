import { expect, test } from "vitest";
import { createOutput, type Output } from "../../../../cli/up/output.ts";

function recorded(form: "text" | "json", colour = false): { output: Output; lines: string[] } {
  const lines: string[] = [];
  const write = (text: string): void => void lines.push(text);
  return { lines, output: createOutput({ form, colour, write, nowEpochMs: () => 0 }) };
}

test("each line is prefixed with its program's name, in an aligned column", () => {
  const { output, lines } = recorded("text");
  output.names(["web-0", "web-0.sidecar", "long-worker-0"]);
  output.line({ name: "web-0", stream: "stdout" }, "hello");
  output.event("warn", "careful");
  expect(lines).toEqual(["web-0         │ hello\n", "spillway      │ warn: careful\n"]);
});

test("a JSON log record is printed as text, with its fields as key=value", () => {
  const { output, lines } = recorded("text");
  const record = {
    level: 40,
    time: 1_000,
    pid: 7,
    hostname: "x",
    component: "sidecar:work",
    id: "t-1",
    reason: "no credit",
    msg: "the job waits",
  };
  output.line({ name: "web-0.sidecar", stream: "stdout" }, JSON.stringify(record));
  expect(lines).toEqual([
    'web-0.sidecar │ warn 00:00:01.000 sidecar:work: the job waits id=t-1 reason="no credit"\n',
  ]);
});

test("text output hides sidecar logs below warn, and nothing that a program logs", () => {
  const { output, lines } = recorded("text");
  const info = '{"level":"info","msg":"ready"}';
  output.line({ name: "web-0.sidecar", stream: "stdout" }, info);
  output.line({ name: "web-0.sidecar", stream: "stdout" }, '{"level":20,"msg":"asked"}');
  output.line({ name: "web-0.sidecar", stream: "stderr" }, "no JSON");
  output.line({ name: "web-0", stream: "stdout" }, info);
  expect(lines).toEqual(["web-0.sidecar │ no JSON\n", "web-0    │ info ready\n"]);
});

test.each(["{broken", "[1]", '{"no":"msg"}', '{"msg":3}'])(
  "the line %s is printed unchanged",
  (text) => {
    const { output, lines } = recorded("text");
    output.line({ name: "web-0", stream: "stderr" }, text);
    expect(lines).toEqual([`web-0    │ ${text}\n`]);
  },
);

test("a program and its sidecar have one colour, the next program another", () => {
  const { output, lines } = recorded("text", true);
  for (const name of ["web-0", "web-0.sidecar", "worker-0"])
    output.line({ name, stream: "stdout" }, "");
  const colours = lines.map((line) => /\[(\d+)m/.exec(line)?.[1]);
  expect(colours[0]).toBe(colours[1]);
  expect(colours[2]).not.toBe(colours[0]);
});

test("JSON output has one object for each line, and log records stay objects", () => {
  const { output, lines } = recorded("json");
  output.line({ name: "web-0", stream: "stderr" }, "oh\tno");
  output.line({ name: "web-0.sidecar", stream: "stdout" }, '{"msg":"ready"}');
  output.event("info", "ended");
  const time = "1970-01-01T00:00:00.000Z";
  expect(lines.map((line) => JSON.parse(line))).toEqual([
    { time, name: "web-0", stream: "stderr", line: "oh\tno" },
    { time, name: "web-0.sidecar", stream: "stdout", record: { msg: "ready" } },
    { time, name: "spillway", level: "info", message: "ended" },
  ]);
});

test("the ready message lists addresses, sockets and the next command", () => {
  const { output, lines } = recorded("text");
  output.ready({
    programs: [
      { name: "web-0", url: "http://127.0.0.1:8080", socketPath: "/run/web-0.sock" },
      {
        name: "worker-0",
        url: "http://127.0.0.1:9000",
        socketPath: "/run/worker-0.sock",
        waitsFor: "does not listen on port 9000 yet",
      },
    ],
    metricTargets: "/run/metrics.json",
    notes: ["x.yaml:1: spillway up ignores a Deployment"],
    commands: ["spillway status shop"],
  });
  expect(lines.join("")).toMatchInlineSnapshot(`
    "
    ready
      web-0     http://127.0.0.1:8080  /run/web-0.sock
      worker-0  http://127.0.0.1:9000  /run/worker-0.sock  (does not listen on port 9000 yet)
      metrics: at /metrics of each address in /run/metrics.json
      note: x.yaml:1: spillway up ignores a Deployment

    try:
      spillway status shop
    Ctrl-C stops everything.

    "
  `);
});
