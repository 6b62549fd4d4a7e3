/**
 * Sign-in with any name and no password, to demonstrate sessions rather than security. Sessions and
 * users' thumbnails are stored in a table that all processes of the pod share. Signing out
 * everywhere revokes the sessions by their tag.
 */
import { randomUUID } from "node:crypto";
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { SdkError, SessionCacheManager } from "spillway";
import { refuse } from "./refuse.ts";

/** Thumbnails of a user that are kept; one that is too large for a session is not. */
const keptThumbnails = 12;
const longestName = 40;

/** What is kept of a thumbnail besides its bytes. */
interface Kept {
  readonly id: string;
  readonly name: string;
  readonly madeBy: string;
}

/** Sign-in, and the thumbnails of who is signed in. */
export class SignIn {
  readonly #sessions: SessionCacheManager;

  /** The sidecar makes the table of the tier `sessions`. */
  constructor() {
    this.#sessions = new SessionCacheManager({ sidecar: { tier: "sessions" } });
  }

  /** Adds the routes: `/user` tells who is signed in, and `/gallery` adds their thumbnails. */
  addTo(app: FastifyInstance): void {
    app.get("/user", async (request, reply) => {
      const user = await this.userOf(request);
      return reply.send({ user: user ?? null, process: process.pid });
    });
    app.post("/sign-in", (request, reply) => this.#signIn(request, reply));
    app.post("/sign-out", async (request, reply) => {
      const id = sessionId(request);
      if (id !== undefined) await this.#sessions.delete(id);
      return signedOut(reply);
    });
    app.post("/sign-out-everywhere", async (request, reply) => {
      const user = await this.userOf(request);
      if (user === undefined) {
        const detail = "This session had already ended. Sign in again to sign out everywhere.";
        return refuse(reply, 401, "NOT_SIGNED_IN", detail);
      }
      await this.#sessions.revoke({ tag: `user ${user}` });
      return signedOut(reply);
    });
    app.get("/gallery", async (request, reply) => {
      const user = await this.userOf(request);
      const thumbnails = await this.#gallery(user);
      return reply.send({ user: user ?? null, process: process.pid, thumbnails });
    });
    app.get<{ Params: { id: string } }>("/gallery/:id", async (request, reply) => {
      const own = await this.#gallery(await this.userOf(request));
      const kept = own.some(({ id }) => id === request.params.id);
      const id = `thumbnail ${request.params.id}`;
      const image = kept ? await this.#sessions.get(id) : undefined;
      if (image === undefined) {
        return refuse(reply, 404, "NO_SUCH_IMAGE", "It is gone, or not yours.");
      }
      await this.#sessions.touch(id);
      return reply.type("image/webp").header("cache-control", "private").send(image);
    });
  }

  /** Who is signed in; undefined: nobody. */
  async userOf(request: FastifyRequest): Promise<string | undefined> {
    const id = sessionId(request);
    const found = id === undefined ? undefined : await this.#sessions.get(id);
    if (id === undefined || found === undefined) return undefined;
    await this.#sessions.touch(id);
    return found.toString();
  }

  /** Keeps a thumbnail in a user's gallery. @returns why it was not kept, if so. */
  async keep(
    user: string,
    thumbnail: Omit<Kept, "id"> & { readonly image: Uint8Array },
  ): Promise<string | undefined> {
    const { image, name, madeBy } = thumbnail;
    const kept: Kept = { id: randomUUID(), name, madeBy };
    try {
      await this.#sessions.set(`thumbnail ${kept.id}`, image);
      await this.#sessions.update(`gallery ${user}`, (list) =>
        textOf([kept, ...listOf(list)].slice(0, keptThumbnails)),
      );
      return undefined;
    } catch (error) {
      if (!(error instanceof SdkError)) throw error;
      if (error.code === "SESSION_TOO_LARGE") return "It is over 256 KiB. Choose a smaller width.";
      console.error(`${error.code}: ${error.message}`);
      return `The sessions have failed with ${error.code}. Send it again.`;
    }
  }

  /** Gives the table back. */
  close(): Promise<void> {
    return this.#sessions.close();
  }

  async #signIn(request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const user = request.body instanceof Buffer ? request.body.toString().trim() : "";
    if (user === "" || user.length > longestName) {
      const detail = `Send a name of 1 to ${longestName} characters as the body.`;
      return refuse(reply, 400, "NO_NAME", detail);
    }
    const before = sessionId(request);
    if (before !== undefined) await this.#sessions.delete(before);
    const id = randomUUID();
    await this.#sessions.set(`session ${id}`, user, { tags: [`user ${user}`] });
    return reply
      .header("set-cookie", `session=${id}; Path=/; HttpOnly; SameSite=Lax`)
      .send({ user, process: process.pid });
  }

  async #gallery(user: string | undefined): Promise<readonly Kept[]> {
    if (user === undefined) return [];
    const id = `gallery ${user}`;
    const list = listOf(await this.#sessions.get(id));
    // It lives on while somebody looks at it, as its images do.
    await this.#sessions.touch(id);
    return list;
  }
}

/** A line for each, its parts with a tab between; the name comes last and may be any. */
function textOf(list: readonly Kept[]): string {
  return list
    .map(({ id, madeBy, name }) => [id, madeBy, encodeURI(name.toWellFormed())].join("\t"))
    .join("\n");
}

function listOf(text: Buffer | undefined): readonly Kept[] {
  const lines = text === undefined ? [] : text.toString().split("\n");
  return lines.map((line) => {
    const [id = "", madeBy = "", name = ""] = line.split("\t");
    return { id, madeBy, name: decodeURI(name) };
  });
}

function sessionId({ headers }: FastifyRequest): string | undefined {
  const id = /(?:^|; )session=([-0-9a-f]{36})/.exec(headers.cookie ?? "")?.[1];
  return id === undefined ? undefined : `session ${id}`;
}

function signedOut(reply: FastifyReply): FastifyReply {
  return reply
    .header("set-cookie", "session=; Path=/; HttpOnly; SameSite=Lax; Max-Age=0")
    .send({ user: null, process: process.pid });
}
