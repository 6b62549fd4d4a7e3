/** Connections to the Redis listeners of two fronts, without sockets and with a fake clock. */
import { Dispatcher, Running } from "../../sidecar/sessions/api/redis/dispatcher.ts";
import { Keyspace } from "../../sidecar/sessions/api/redis/keyspace.ts";
import { encodeReply } from "../../sidecar/sessions/api/redis/resp.ts";
import type { Request } from "./resp-client.ts";
import { SharedSessionsRig } from "./shared-sessions-rig.ts";

function frontOf(rig: SharedSessionsRig, pod: string) {
  const { time } = rig.cluster;
  const tier = rig.tiersOf(pod).fronts.get("web")?.shared;
  if (tier === undefined) throw new Error(`${pod} is no front`);
  const keyspace = new Keyspace(tier, { timers: time, clock: time, onDropped: () => undefined });
  /** @returns a function that starts a command, and resolves with its reply on one line. */
  const connect = () => {
    const client = {
      id: 1,
      tier,
      keyspace,
      protocol: 2,
      database: 0,
      command: "",
      isSubscribed: false,
    } as const;
    const dispatcher = new Dispatcher(client);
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
  return { tier, connect, send };
}

export async function startRedisFronts(
  settings: Parameters<typeof SharedSessionsRig.start>[2] = {},
) {
  const rig = await SharedSessionsRig.start(1, undefined, { redisTags: ["$.user"], ...settings });
  return { rig, one: frontOf(rig, "web-0"), other: frontOf(rig, "web-1") };
}
