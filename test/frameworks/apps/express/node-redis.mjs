import { RedisStore } from "connect-redis";
import { createClient } from "redis";

const client = createClient({ url: process.env.SPILLWAY_REDIS_URL }).on("error", console.error);
export const store = new RedisStore({ client: await client.connect() });
