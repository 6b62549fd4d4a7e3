/** The clients of the applications. */
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

/** Where a replica listens. */
export interface Site {
  readonly url: string;
}

/** A browser: it stores cookies, and sends them to every replica. It follows no redirect. */
export class Visitor {
  readonly #cookies: Map<string, string>;

  constructor(cookies: Iterable<readonly [string, string]> = []) {
    this.#cookies = new Map(cookies);
  }

  /** The header `Cookie` of its next request. */
  get cookie(): string {
    return [...this.#cookies].map((pair) => pair.join("=")).join("; ");
  }

  /** @returns another browser with the cookies that this one has now. */
  copy(): Visitor {
    return new Visitor(this.#cookies);
  }

  /** @param form is sent in a POST request. */
  async request({ url }: Site, path: string, form?: Readonly<Record<string, string>>) {
    const response = await fetch(url + path, {
      // A server may close an idle connection just when it is used again.
      headers: { cookie: this.cookie, connection: "close" },
      redirect: "manual",
      ...(form !== undefined && { method: "POST", body: new URLSearchParams(form) }),
    });
    for (const line of response.headers.getSetCookie()) {
      const [, name = "", value = ""] = /^([^=]+)=([^;]*)/.exec(line) ?? [];
      if (value === "" || /max-age=0|expires=[^;]* 1970 /i.test(line)) this.#cookies.delete(name);
      else this.#cookies.set(name, value);
    }
    const { status, headers } = response;
    return { status, headers, text: (await response.text()).trim() };
  }

  /** @returns the text of a page. @throws {Error} when its status is not 200. */
  async get(site: Site, path: string): Promise<string> {
    const { status, text } = await this.request(site, path);
    if (status !== 200) throw new Error(`${path}: ${String(status)} ${text.slice(0, 500)}`);
    return text;
  }

  /**
   * Adds to the cart, and holds this request between the read and the save of its session.
   * @returns the status of the response, whose cookies are ignored.
   */
  async addSlowly(site: Site, meanwhile: () => Promise<void>): Promise<number> {
    const gate = createServer().listen(0, "127.0.0.1");
    try {
      await once(gate, "listening");
      const { port } = gate.address() as AddressInfo;
      const arrival = once(gate, "request") as Promise<[unknown, ServerResponse]>;
      const slow = this.copy().request(site, `/add?item=z&wait=http://127.0.0.1:${String(port)}/`);
      const first = await Promise.race([arrival, slow]);
      if (!Array.isArray(first)) throw new Error(`the request has not waited: ${first.text}`);
      await meanwhile().finally(() => first[1].end());
      return (await slow).status;
    } finally {
      gate.close().closeAllConnections();
    }
  }
}
