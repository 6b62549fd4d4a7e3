/** A stream of numbers between the SDK and the server. Neither can encode a negative one. */
import { once } from "node:events";
import { createServer, type ServerHttp2Stream } from "node:http2";
import { createConnection } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { ClientStreamEnd } from "../../../../../clients/typescript/client-stream.ts";
import { grpcEndpoint } from "../../../../../clients/typescript/sidecar-backend/grpc-stream.ts";
import { ByteBudget } from "../../../../../runtime/byte-budget.ts";
import { silentLogger } from "../../../../../runtime/index.ts";
import { type CallComponents, streamRoute } from "../../../../../sidecar/http/grpc/server-call.ts";
import type { BatchCodec, ServerStream } from "../../../../../sidecar/http/grpc/stream.ts";
import { FakeTime } from "../../../../support/fake-time.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const codec: BatchCodec<number> = {
  encode(numbers) {
    if (numbers.some((it) => it < 0)) throw new RangeError("a number is negative");
    return [Uint8Array.from(numbers)];
  },
  decode: (bytes) => [...bytes],
};
const method = { path: "/test.Numbers/Exchange", commands: codec, events: codec };

/** An event of this size gets a message of its own. */
const largeBytes = 1_048_576;

async function exchange(command: number, respond: (stream: ServerStream<number>) => void) {
  const received: number[] = [];
  const unsent: number[] = [];
  const route = streamRoute({
    ...method,
    createHandler: (stream) => ({
      onCommands: () => respond(stream),
      onSent: () => undefined,
      onHalfClose: () => undefined,
      onClose: (events) => void unsent.push(...events),
    }),
  });
  const components: Partial<CallComponents> = {
    logger: silentLogger,
    timers: new FakeTime(),
    budget: new ByteBudget(2 ** 30),
  };
  const server = createServer().on("stream", (stream: ServerHttp2Stream) => {
    route.serve(
      stream.on("error", () => undefined),
      components as CallComponents,
    );
  });
  onTestFinished(() => void server.close());
  const path = join(temporaryFolder(), "socket");
  await once(server.listen(path), "listening");
  const { code } = await new Promise<ClientStreamEnd>((onEnd) => {
    grpcEndpoint(() => createConnection(path), method)
      .open({ onEvent: (it) => void received.push(it), onEnd })
      .send(command);
  });
  return { code, received, unsent };
}

test.each([false, true])(
  "an event that cannot be encoded fails its stream, and none follows it (ending: %s)",
  async (ends) => {
    const result = await exchange(1, (stream) => {
      for (const event of [1, -2, 3, -4]) stream.send(event, largeBytes);
      if (ends) stream.end();
    });
    expect(result).toMatchObject({ code: "INTERNAL", received: [1] });
    expect(result.unsent.slice(-3)).toEqual([-2, 3, -4]);
  },
);

test("a command that cannot be encoded ends its stream, and not the program", async () => {
  expect(await exchange(-1, () => undefined)).toMatchObject({ code: "INTERNAL" });
});
