/** The two servers that the parts compare. */
import { join } from "node:path";
import { Redis } from "ioredis";
import { eventually } from "../../support/eventually.ts";
import { reservePort } from "../../support/ports.ts";
import { Fleet } from "../sessions/fleet.ts";
import { redisSystem, startRedis } from "../sessions/redis.ts";

/** How much is measured. The counts are those of one system in one round. */
export interface Plan {
  readonly rounds: number;
  readonly reads: number;
  readonly writes: number;
  readonly pages: number;
  /** How many sessions are searched. */
  readonly manySessions: number;
}

/** Something that speaks the Redis protocol. */
export interface Server {
  /** Its name in the report. */
  readonly system: string;
  readonly socketPath: string;
  readonly port: number;
  /** All processes that work for it. */
  readonly pids: readonly number[];
  readonly client: Redis;
}

/** Starts a tier with one front, and a `redis-server`. */
export async function startServers() {
  await using stack = new AsyncDisposableStack();
  const connect = async (server: Omit<Server, "client">): Promise<Server> => {
    const client = new Redis(server.socketPath);
    stack.defer(() => client.disconnect());
    await eventually(() => client.set("first", "1"), { what: "a first write" });
    return { ...server, client };
  };
  const spec = { redis: { port: await reservePort(), tags: ["$.user"] } };
  const fleet = stack.use(await Fleet.start({ fronts: 1, spec }));
  const pids = [...fleet.frontPids, ...fleet.reliefPids];
  const address = { socketPath: fleet.tier.redisSocketOf("web-0"), port: spec.redis.port };
  const ours = await connect({ system: "spillway, Redis", ...address, pids });

  let socketPath = "";
  const redis = await startRedis((port, folder) => {
    socketPath = join(folder, "redis.sock");
    return [
      "--bind",
      "127.0.0.1",
      "--port",
      String(port),
      "--unixsocket",
      socketPath,
      "--save",
      "",
    ];
  });
  stack.defer(() => redis.close());
  const port = redis.setup.port ?? 0;
  const rival = await connect({ system: redisSystem, socketPath, port, pids: redis.pids });
  return Object.assign(stack.move(), { fleet, ours, rival });
}
