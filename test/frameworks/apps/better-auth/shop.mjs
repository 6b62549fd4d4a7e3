import { redisStorage } from "@better-auth/redis-storage";
import { betterAuth } from "better-auth";
import { memoryAdapter } from "better-auth/adapters/memory";
import { toNodeHandler } from "better-auth/node";
import express from "express";
import { rateLimit } from "express-rate-limit";
import { Redis } from "ioredis";
import { RedisStore } from "rate-limit-redis";

const client = new Redis(process.env.SPILLWAY_REDIS_URL);
const auth = betterAuth({
  baseURL: `http://127.0.0.1:${process.env.PORT}`,
  secret: "invented-0123456789-abcdefghijklmnopqrstuvwxyz",
  // Each replica has its own accounts, so only the session can tell the other one who the user is.
  database: memoryAdapter({ user: [], account: [], session: [], verification: [] }),
  secondaryStorage: redisStorage({ client }),
  emailAndPassword: { enabled: true },
  rateLimit: { enabled: true, customRules: { "/ok": { window: 600, max: 5 } } },
  telemetry: { enabled: false },
});
const store = new RedisStore({ sendCommand: (...args) => client.call(...args) });
const app = express();
app.all("/api/auth/*rest", toNodeHandler(auth));
app.get("/limited", rateLimit({ windowMs: 600_000, limit: 25, store }), (_, response) => {
  response.send("ok");
});
app.listen(Number(process.env.PORT), "127.0.0.1");
