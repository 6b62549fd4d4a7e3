import { afterEach, expect, test, vi } from "vitest";
import {
  type EvictionReviewer,
  forwardReview,
} from "../../../../../operator/injection/webhook/index.ts";
import { webhookName, webhookRig } from "./webhook-rig.ts";

const path = "/evict/secret";
const rigs: { end(): Promise<void> }[] = [];

afterEach(() => Promise.all(rigs.splice(0).map((it) => it.end())));

async function start(
  message: string | undefined,
  askLeader: EvictionReviewer["askLeader"] = async () => undefined,
) {
  const review = vi.fn(() => message);
  const rig = await webhookRig(webhookName, { path, askLeader, review });
  rigs.push(rig);
  const ca = Buffer.from(rig.caBundle, "base64").toString();
  return {
    ...rig,
    review,
    address: { host: "127.0.0.1", port: rig.port, path, servername: webhookName, ca },
  };
}

function eviction(more = {}) {
  const request = { uid: "1", namespace: "shop", name: "web-0", subResource: "eviction", ...more };
  return JSON.stringify({ apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview", request });
}

const responseOf = async (rig: Awaited<ReturnType<typeof start>>, body = eviction()) =>
  JSON.parse((await rig.send(body, { path: `${path}?timeout=2s` })).text).response;

test("an eviction that must wait gets 429, and any other is admitted", async () => {
  const status = { code: 429, reason: "TooManyRequests", message: "Wait." };
  expect(await responseOf(await start("Wait."))).toEqual({ uid: "1", allowed: false, status });
  expect(await responseOf(await start(undefined))).toEqual({ uid: "1", allowed: true });
});

test.each([
  [{}, false],
  [{ dryRun: true }, true],
  [{ dryRun: false, object: { deleteOptions: { dryRun: ["All"] } } }, true],
])("a review with %j is a dry run: %s", async (more, isDryRun) => {
  const rig = await start(undefined);
  await responseOf(rig, eviction(more));
  expect(rig.review).toHaveBeenCalledWith({ namespace: "shop", name: "web-0", isDryRun });
});

test("a client without the secret path has no eviction reviewed", async () => {
  const rig = await start("Wait.");
  expect(await rig.send(eviction(), { path: "/evict/guess" })).toMatchObject({ status: 404 });
  expect((await rig.send(eviction())).text).toContain('"allowed":true');
  expect(rig.review).not.toHaveBeenCalled();
});

test("a replica passes on the leader's response, and a forwarded review goes no further", async () => {
  const askAgain = vi.fn();
  const leader = await start("The leader says wait.", askAgain);
  const follower = await start(undefined, (review) => forwardReview(review, leader.address));
  expect(await responseOf(follower)).toMatchObject({
    status: { message: "The leader says wait." },
  });
  expect(follower.review).not.toHaveBeenCalled();
  expect(askAgain).not.toHaveBeenCalled();
});

test("a review is not forwarded to a listener of another CA, and a refusal of it is an error", async () => {
  const [one, other] = [await start(undefined), await start(undefined)];
  const review = Buffer.from(eviction());
  await expect(forwardReview(review, { ...one.address, ca: other.address.ca })).rejects.toThrow(
    /certificate/,
  );
  await expect(forwardReview(review, { ...one.address, path: "/x" })).rejects.toThrow("404");
});
