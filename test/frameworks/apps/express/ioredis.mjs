// Later versions of connect-redis do not support ioredis.
import { RedisStore } from "connect-redis-8";
import Redis from "ioredis";

export const store = new RedisStore({ client: new Redis(process.env.SPILLWAY_REDIS_URL) });
