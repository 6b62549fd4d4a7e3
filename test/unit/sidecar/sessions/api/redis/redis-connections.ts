/** Connections to the Redis listeners of two fronts, without sockets and with a fake clock. */
import type { Client } from "../../../../../../sidecar/sessions/api/redis/command.ts";
import { Dispatcher, Running } from "../../../../../../sidecar/sessions/api/redis/dispatcher.ts";
import { Keyspace } from "../../../../../../sidecar/sessions/api/redis/keyspace.ts";
import { encodeReply } from "../../../../../../sidecar/sessions/api/redis/resp.ts";
import type { Request } from "../../../../../support/resp-client.ts";
import { SharedSessionsRig } from "../../shared-sessions-rig.ts";

function frontOf(rig: SharedSessionsRig, pod: string) {
  const { time } = rig.cluster;
  const tier = rig.tiersOf(pod).fronts.get("web")?.shared;
  if (tier === undefined) throw new Error(`${pod} is no front`);
  const keyspace = new Keyspace(tier, { timers: time, clock: time, onDropped: () => undefined });
  const newClient = (): Client => ({
    id: 1,
    tier,
    keyspace,
    protocol: 2,
    database: 0,
    command: "",
    isSubscribed: false,
  });
  /** @returns a function that starts a command, and resolves with its reply on one line. */
  const connect = () => {
    const dispatcher = new Dispatcher(newClient());
    return async (...request: Request): Promise<string> => {
      const reply = dispatcher.dispatch(request.map((it) => Buffer.from(String(it), "latin1")));
      const ended = await (reply instanceof Running
        ? reply.reply.catch((error: Error) => ({ error: error.message }))
        : reply);
      return encodeReply(ended, 2)
        .replaceAll(/\$\d+\r\n/g, "")
        .replaceAll("\r\n", " ")
        .trim();
    };
  };
  const send = (...request: Request) => rig.cluster.after(connect()(...request), 11_000);
  return { tier, newClient, connect, send };
}

export async function startRedisFronts(
  settings: Parameters<typeof SharedSessionsRig.start>[2] = {},
) {
  const rig = await SharedSessionsRig.start(1, undefined, { redisTags: ["$.user"], ...settings });
  return { rig, one: frontOf(rig, "web-0"), other: frontOf(rig, "web-1") };
}
