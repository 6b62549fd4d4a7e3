/**
 * An Express app with two replicas, once with Spillway's store and once with connect-redis. That is
 * set up as its README shows: one Redis, with no replica and no TLS. Each of 1,000 users sends its
 * requests to the replicas in turn, which is the worst case for a cache, or always to the same one.
 * Every 20th adds to the cart. 64 requests are in flight. The CPU time is that of the replicas and
 * their sidecars or server, without the users.
 */
import { type ChildProcess, fork } from "node:child_process";
import { Pool } from "undici";
import { nextMessage } from "../children.ts";
import { ratio } from "../report.ts";
import { Fleet } from "./fleet.ts";
import { forEachIndex } from "./load.ts";
import { activeSessions, measureCpu, type Part, type Pids, sdkClient } from "./part.ts";
import { startRedis } from "./redis.ts";

const inFlight = 64;
const requestsPerWrite = 20;
const cases = [
  { requests: "Express, users change replica", isSticky: false, goal: ">= 0.9" },
  { requests: "Express, users stay at one replica", isSticky: true, goal: ">= 1.1" },
] as const;

/**
 * Starts both apps, and warms each up with this many requests.
 * @param usesListener whether our app has connect-redis too, on the sockets of the Redis listeners.
 */
export async function startApps(
  stack: AsyncDisposableStack,
  warmCalls: number,
  { usesListener = false } = {},
) {
  const spec = usesListener ? { redis: { port: 0 } } : {};
  const fleet = stack.use(await Fleet.start({ fronts: 2, spec }));
  await fleet.connect(0);
  const sidecars = sdkClient(fleet, await fleet.connect(1)).pids;
  const redis = await startRedis((port, folder) => ["--port", String(port), "--dir", folder]);
  stack.defer(() => redis.close());
  const ours = stack.use(new App(sidecars));
  const theirs = stack.use(new App({ server: redis.pids }));
  for (const front of fleet.tier.fronts) {
    const { socketPath, tier } = fleet.tier.sidecarOf(front);
    await ours.addReplica(
      usesListener ? ["redis", fleet.tier.redisSocketOf(front)] : ["spillway", socketPath, tier],
    );
    await theirs.addReplica(["redis", String(redis.setup.port)]);
  }
  const apps = Object.entries({ spillway: ours, "connect-redis": theirs });
  // Only one request in 20 warms the path of a write, so the users begin by filling their carts.
  for (const [, app] of apps) {
    await forEachIndex(warmCalls / 2, inFlight, () => app.request(2));
    await forEachIndex(warmCalls / 2, inFlight, () => app.request(requestsPerWrite));
  }
  return { fleet, ours, theirs, apps };
}

/** The rate and the CPU time of a whole application, beside connect-redis. */
export const measureExpress: Part = async (plan, figures, progress) => {
  await using stack = new AsyncDisposableStack();
  const { ours, theirs, apps } = await startApps(stack, plan.warmCalls);
  progress(`warm: ${JSON.stringify({ ...ours.pids, rival: theirs.pids["replicas"] })}`);
  const load = { inFlight, durationMs: plan.durationMs };
  for (const { requests, isSticky } of cases) {
    // After one write of each user, only the replicas that it visits have its session.
    for (const [, app] of apps)
      await forEachIndex(activeSessions, inFlight, () => app.request(1, isSticky));
    for (const [system, app] of Array.from({ length: plan.rounds }, () => apps).flat()) {
      const found = await measureCpu(app.pids, load, () => app.request(requestsPerWrite, isSticky));
      figures.add(requests, system, "requests/s", found.perSecond);
      figures.add(`${requests}, CPU`, system, "µs/request", found.cpuUs);
      for (const [role, us] of found.cpuByRoleUs) {
        figures.add(`${requests}, CPU of the ${role}`, system, "µs/request", us);
      }
    }
  }
  return [
    ...cases.map(({ requests, goal }) => {
      const rateOf = (system: string): number => figures.median(requests, system);
      return ratio(
        `${requests} ÷ connect-redis`,
        rateOf("spillway") / rateOf("connect-redis"),
        goal,
      );
    }),
    ratio("Express responses with an old cart", ours.wrongCarts, "<= 0"),
  ];
};

interface User {
  readonly index: number;
  cookie: string | undefined;
  requests: number;
  cartSize: number;
}

/** The replicas of one app, and its users. */
class App {
  wrongCarts = 0;
  readonly ports: number[] = [];
  readonly #backend: Pids;
  readonly #replicas: ChildProcess[] = [];
  readonly #pools: Pool[] = [];
  /** They begin at different counts, so that their writes do not come together. */
  readonly #idleUsers: User[] = Array.from({ length: activeSessions }, (_, index) => ({
    index,
    cookie: undefined,
    requests: index,
    cartSize: 0,
  }));

  constructor(backend: Pids) {
    this.#backend = backend;
  }

  get pids(): Pids {
    return { replicas: this.#replicas.flatMap(({ pid }) => pid ?? []), ...this.#backend };
  }

  async addReplica(args: readonly string[]): Promise<void> {
    const env = { ...process.env, NODE_ENV: "production" };
    const child = fork(new URL("./express-process.ts", import.meta.url), args, { env });
    this.#replicas.push(child);
    const port = await nextMessage<number>(child, "an Express app");
    this.ports.push(port);
    this.#pools.push(new Pool(`http://127.0.0.1:${String(port)}`));
  }

  /** The next request of the user who has waited longest. */
  async request(writesEvery: number, isSticky = false): Promise<void> {
    const user = this.#idleUsers.shift();
    const pool = user && this.#pools[(isSticky ? user.index : user.requests) % this.#pools.length];
    if (user === undefined || pool === undefined) throw new Error("no user or no replica is left");
    const isWrite = user.cookie === undefined || user.requests % writesEvery === 0;
    const { statusCode, headers, body } = await pool.request({
      method: "GET",
      path: isWrite ? "/add" : "/",
      headers: { cookie: user.cookie },
    });
    const text = await body.text();
    if (statusCode !== 200) throw new Error(`${String(statusCode)}: ${text}`);
    if (Number(text) !== user.cartSize + (isWrite ? 1 : 0)) this.wrongCarts += 1;
    user.cookie ??= String(headers["set-cookie"]).split(";", 1)[0];
    user.cartSize = Number(text);
    user.requests += 1;
    this.#idleUsers.push(user);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#pools.map((pool) => pool.destroy()));
    for (const child of this.#replicas) child.kill("SIGKILL");
  }
}
