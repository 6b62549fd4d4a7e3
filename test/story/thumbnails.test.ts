/** The example as a user meets it: `spillway up`, real sidecars, HTTP and the command. */
import { statSync } from "node:fs";
import sharp from "sharp";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { drawLandscape, drawPlain, samples } from "../../examples/thumbnails/draw-samples.ts";
import { eventually } from "../support/eventually.ts";
import { copyExample, runCli, type RunningFolder, startFolder } from "../support/running-folder.ts";
import { socketCall } from "../support/socket-client.ts";

let running: RunningFolder;

beforeAll(async () => {
  const { folder, port } = await copyExample("thumbnails");
  running = await startFolder(folder, port);
});

afterAll(async () => {
  await running.end("SIGINT");
  await running.remove();
});

/** A red square, which `heif-enc` has encoded. */
const heic = Buffer.from(
  "AAAAHGZ0eXBoZWljAAAAAG1pZjFoZWljbWlhZgAAAUJtZXRhAAAAAAAAACFoZGxyAAAAAAAAAABwaWN0AAAAAAAA" +
    "AAAAAAAAAAAAAA5waXRtAAAAAAABAAAAImlsb2MAAAAAREAAAQABAAAAAAFmAAEAAAAAAAAAGQAAACNpaW5mAAAA" +
    "AAABAAAAFWluZmUCAAAAAAEAAGh2YzEAAAAAwmlwcnAAAACkaXBjbwAAAHhodmNDAQNwAAAAAAAAAAAAHvAA/P34" +
    "+AAADwMgAAEAGEABDAH//wNwAAADAJAAAAMAAAMAHroCQCEAAQArQgEBA3AAAAMAkAAAAwAAAwAeoCCBBZbqSSmu" +
    "bgQEDAgAAAMACAAAAwAIQCIAAQAHRAHBcrAiQAAAABRpc3BlAAAAAAAAAEAAAABAAAAAEHBpeGkAAAAAAwgICAAA" +
    "ABZpcG1hAAAAAAAAAAEAAQOBAoMAAAAhbWRhdAAAABUoAa8EGPx5OOv/+llP31AXbAxHQ4A=",
  "base64",
);

interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Buffer;
}

async function post(body: Uint8Array, query = "width=128"): Promise<Answer> {
  const url = `http://127.0.0.1:${running.port}/thumbnails?${query}`;
  const response = await fetch(url, { method: "POST", body: Buffer.from(body) });
  return {
    status: response.status,
    headers: response.headers,
    body: Buffer.from(await response.arrayBuffer()),
  };
}

async function refusal(body: Uint8Array, query?: string) {
  const { status, body: answer } = await post(body, query);
  const { code, detail } = JSON.parse(answer.toString()) as { code: string; detail: string };
  return { status, code, detail };
}

describe("POST /thumbnails", () => {
  test.each(samples)("responds with the thumbnail of $name", async (sample) => {
    const { status, headers, body } = await post(await drawPlain(sample));
    expect([status, headers.get("content-type")]).toEqual([200, "image/webp"]);
    expect(headers.get("thumbnail-made-by")).toMatch(/^.+\/\d+$/);
    const { width, height } = await sharp(body).metadata();
    expect([width, height]).toEqual([128, Math.round((128 * sample.height) / sample.width)]);
    const { dominant } = await sharp(body).stats();
    for (const part of ["r", "g", "b"] as const) {
      // `dominant` counts in steps of 16.
      expect(Math.abs(dominant[part] - sample.colour[part])).toBeLessThanOrEqual(16);
    }
  });

  test("each job adds one waiting time and one running time to the metrics", async () => {
    // Only the primary measures them, and either pod of web may be it.
    const urls = running.status().programs.map(({ sidecar }) => `${sidecar.adminUrl}/metrics`);
    const counts = async (): Promise<number[]> => {
      const texts = await Promise.all(urls.map(async (url) => (await fetch(url)).text()));
      return ["job_wait", "attempt_duration"].map((name) => {
        const line = new RegExp(`^spillway_demand_${name}_seconds_count\\S* (\\d+)$`, "m");
        return texts.reduce((sum, text) => sum + Number(line.exec(text)?.[1] ?? 0), 0);
      });
    };
    const before = await counts();
    const image = await drawPlain(samples[0] ?? expect.fail("no sample"));
    await Promise.all([post(image), post(image), post(image)]);
    // The sidecar renders its metrics once a second at most.
    await eventually(async () => {
      expect(await counts()).toEqual(before.map((count) => count + 3));
      return true;
    });
  });

  test("spreads work over the workers", async () => {
    const images = await Promise.all(samples.map(drawLandscape));
    const answers = await Promise.all(
      Array.from({ length: 18 }, (_, index) => post(images[index % 3] ?? Buffer.alloc(0))),
    );
    const makers = new Set(answers.map(({ headers }) => headers.get("thumbnail-made-by")));
    expect(answers.map(({ status }) => status)).toEqual(Array(18).fill(200));
    expect(makers.size).toBe(3);
  });

  test("takes a photo of 8160 × 6144 pixels, and names its formats for a HEIC file", async () => {
    const create = { width: 8_160, height: 6_144, channels: 3, background: "red" } as const;
    expect((await post(await sharp({ create }).jpeg().toBuffer())).status).toBe(200);
    expect(await refusal(heic)).toMatchObject({
      code: "FORMAT_NOT_TAKEN",
      detail: expect.stringMatching(/HEIC.*JPEG, PNG/),
    });
  });

  test("refuses bad input with a reason, and no worker crashes", async () => {
    const workersBefore = workerPids();
    const image = await drawLandscape(samples[0] ?? expect.fail("no sample"));
    const huge = {
      create: { width: 9_000, height: 9_000, channels: 3, background: "red" },
    } as const;
    const refusals = {
      empty: await refusal(Buffer.alloc(0)),
      text: await refusal(Buffer.from("this is no image"), "name=note.txt"),
      truncated: await refusal(image.subarray(0, image.length / 2)),
      large: await refusal(Buffer.alloc(10 * 1024 * 1024 + 1)),
      manyPixels: await refusal(await sharp(huge).png().toBuffer()),
      vector: await refusal(
        Buffer.from('<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"/>'),
      ),
      narrow: await refusal(image, "width=15"),
      wide: await refusal(image, "width=1025"),
      noNumber: await refusal(image, "width=wide"),
      misspelt: await refusal(image, "wdith=128"),
    };
    const codes = Object.entries(refusals).map(([name, { status, code }]) => [name, status, code]);
    expect(codes).toEqual([
      ["empty", 400, "NO_IMAGE"],
      ["text", 415, "NOT_AN_IMAGE"],
      ["truncated", 422, "DAMAGED_IMAGE"],
      ["large", 413, "FILE_TOO_LARGE"],
      ["manyPixels", 413, "TOO_MANY_PIXELS"],
      ["vector", 415, "FORMAT_NOT_TAKEN"],
      ["narrow", 400, "WIDTH_OUT_OF_RANGE"],
      ["wide", 400, "WIDTH_OUT_OF_RANGE"],
      ["noNumber", 400, "WIDTH_OUT_OF_RANGE"],
      ["misspelt", 400, "UNKNOWN_PARAMETER"],
    ]);
    expect(refusals.text.detail).toContain("note.txt");
    expect(refusals.truncated.detail).toContain("cut off");
    expect(refusals.manyPixels.detail).toContain("9000 × 9000");
    expect(workerPids()).toEqual(workersBefore);
  });
});

describe("a signed-in user", () => {
  const call = async (path: string, cookie: string, body?: string) => {
    const response = await fetch(`http://127.0.0.1:${running.port}${path}`, {
      headers: { cookie, connection: "close" },
      ...(body === undefined ? {} : { method: "POST", body }),
    });
    const json = (await response.json()) as { user: string | null; process: number };
    return { ...json, cookie: response.headers.get("set-cookie")?.split(";")[0] ?? cookie };
  };

  test("is signed in at both web processes at once, and can sign out of both", async () => {
    const ann = await call("/sign-in", "", "Ann");
    const phone = await call("/sign-in", "", "Ann");
    const answers = await Promise.all(Array.from({ length: 8 }, () => call("/user", ann.cookie)));
    expect(new Set(answers.map(({ user }) => user))).toEqual(new Set(["Ann"]));
    expect(new Set(answers.map(({ process }) => process)).size).toBe(2);
    expect(await call("/user", phone.cookie)).toMatchObject({ user: "Ann" });
    await call("/sign-out-everywhere", ann.cookie, "");
    const after = [await call("/user", ann.cookie), await call("/user", phone.cookie)];
    expect(after.map(({ user }) => user)).toEqual([null, null]);
  });

  test("has a gallery of thumbnails that other users cannot see", async () => {
    const [sample] = samples;
    if (sample === undefined) expect.fail("no sample");
    const ann = await call("/sign-in", "", "Ann");
    const bea = await call("/sign-in", "", "Bea");
    const url = `http://127.0.0.1:${running.port}`;
    const body = await drawPlain(sample);
    await fetch(`${url}/thumbnails?width=64&name=sun`, {
      method: "POST",
      headers: { cookie: ann.cookie },
      body: Buffer.from(body),
    });
    const kept = async (cookie: string): Promise<{ id: string }[]> =>
      JSON.parse(await (await fetch(`${url}/gallery`, { headers: { cookie } })).text()).thumbnails;
    const [first] = await kept(ann.cookie);
    expect(first).toMatchObject({ name: "sun" });
    expect(await kept(bea.cookie)).toEqual([]);
    const image = (cookie: string) =>
      fetch(`${url}/gallery/${String(first?.id)}`, { headers: { cookie } });
    expect((await sharp(await (await image(ann.cookie)).arrayBuffer()).metadata()).width).toBe(64);
    expect((await image(bea.cookie)).status).toBe(404);
  });

  test("extends the gallery's TTL by viewing it", async () => {
    const ann = await call("/sign-in", "", "Ann");
    const web = running.status().programs.find(({ name }) => name === "web");
    const socketPath = web?.sidecar.socketPath ?? "";
    const path = "/v1/tiers/sessions/sessions/gallery%20Ann";
    const lifeOf = async () =>
      (await socketCall(socketPath, { path })).headers["spillway-ttl-remaining"];
    await socketCall(socketPath, { method: "PUT", path, body: "" });
    const headers = { "spillway-ttl": "10m" };
    await socketCall(socketPath, { method: "POST", path: `${path}/touch`, headers });
    expect(await lifeOf()).toMatch(/^(10|\d)m/);
    await call("/gallery", ann.cookie);
    expect(await lifeOf()).toMatch(/^(30|2\d)m/);
  });
});

test("another user of the host cannot drain a sidecar: no TCP port accepts a drain", async () => {
  for (const { sidecar } of running.status().programs) {
    const answer = await fetch(`${sidecar.adminUrl}/v1/drain`, { method: "POST" });
    expect(answer.status).toBe(404);
    expect(statSync(sidecar.opsSocketPath).mode & 0o777).toBe(0o600);
  }
});

describe("the command line", () => {
  test.each([
    [["explain", "abc"], /^spillway: "abc" is refused as UNKNOWN_JOB\. .+\.\n$/],
    [
      ["send", "thumbnails", '{"colour": 1}'],
      /^spillway: the request message is refused as INVALID_PAYLOAD\. .*colour.*\.\n$/,
    ],
    [["send", "thumbnails", "7"], /^spillway: the request message is refused as .+\.\n$/],
  ])("bad input exits with 2 and one error: %j", ([command = "", ...words], message) => {
    const { code, stdout, stderr } = runCli([command, running.folder, ...words]);
    expect([code, stdout]).toEqual([2, ""]);
    expect(stderr).toMatch(message);
  });

  test("explain shows a dead job with the application's error message and its attempts", () => {
    const bytes = Buffer.from("no image").toString("base64");
    const message = JSON.stringify({ image: bytes, width: 128 });
    const sent = runCli(["send", running.folder, "thumbnails", message, "--wait"]);
    expect(sent.code).toBe(1);
    const { id } = JSON.parse(sent.stdout) as { id: string };
    const explained = runCli(["explain", running.folder, id]);
    expect(explained).toMatchObject({ code: 0, stderr: "" });
    expect(explained.stdout).toMatch(/\n {2}ended as dead: NOT_AN_IMAGE after 1 attempt: .+\n/);
    expect(explained.stdout).toMatch(
      /\nattempts\n.+ worker-\d {2}failed after .+NOT_AN_IMAGE.+\n( {4}.+\n)+request /,
    );
  });
});

function workerPids(): readonly (number | null)[] {
  return running
    .status()
    .programs.filter(({ name }) => name === "worker")
    .map(({ pid }) => pid);
}
