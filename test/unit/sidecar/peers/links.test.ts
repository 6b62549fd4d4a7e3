import { describe, expect, it } from "vitest";
import { type LinkOwner, Links } from "../../../../sidecar/peers/links.ts";
import { silentLogger } from "../../../../runtime/index.ts";
import { TransportError } from "../../../../sidecar/peers/transport/index.ts";
import type { Lane, PeerSession, SessionEnd } from "../../../../sidecar/peers/transport/ports.ts";
import { FakeTime } from "../../../support/fake-time.ts";

/** A session whose lane records what is sent. */
class FakeSession {
  readonly sent: [number, string][] = [];
  readonly closedWith: string[] = [];
  #message: (channel: number, message: Uint8Array) => void = () => undefined;
  #channelClosed: (channel: number) => void = () => undefined;
  #closed: (end: SessionEnd) => void = () => undefined;
  #nextChannel = 1;
  readonly session: PeerSession;

  constructor(nodeId: string) {
    const lane = {
      openChannel: () => (this.#nextChannel += 2),
      serviceOf: (channel) => (channel === 99 ? "later" : "work"),
      closeChannel: (channel) => this.sent.push([channel, "closed"]),
      send: (channel, message) => {
        const bytes = typeof message === "function" ? message() : message;
        return this.sent.push([channel, Buffer.from(bytes).toString()]) > 0;
      },
      flush: () => this.sent.push([0, "flushed"]),
      queuedBytes: 0,
      onMessage: (listener) => (this.#message = listener),
      onChannelClosed: (listener) => (this.#channelClosed = listener),
      hold: () => undefined,
      resume: () => undefined,
      holdAll: () => this.sent.push([0, "held"]),
      resumeAll: () => this.sent.push([0, "resumed"]),
    } satisfies Lane;
    const identity = { clusterId: "c", namespace: "n", fingerprint: "", address: "" };
    this.session = {
      peer: { ...identity, nodeId, incarnation: 5 },
      dialled: true,
      rttMs: 1,
      stats: { sentBytes: 0, receivedBytes: 0, laneCount: 1, channelCount: 0 },
      openLane: () => lane,
      onLane: () => undefined,
      close: (code) => this.closedWith.push(code),
      onClosed: (listener) => (this.#closed = listener),
    };
  }

  receive(channel: number, text: string): void {
    this.#message(channel, Buffer.from(text));
  }

  peerCloses(channel: number): void {
    this.#channelClosed(channel);
  }

  end(code: SessionEnd["code"], clean: boolean): void {
    this.#closed({ code, reason: "", clean });
  }
}

class Owner implements LinkOwner {
  readonly events: string[] = [];
  onMessage(_link: number, message: Uint8Array): void {
    this.events.push(Buffer.from(message).toString());
  }
  onLost(_link: number, clean: boolean): void {
    this.events.push(clean ? "ended" : "lost");
  }
}

function linksOf() {
  const accepted: Owner[] = [];
  const announced: string[] = [];
  const time = new FakeTime();
  const links = new Links(
    { nodeId: "own", incarnation: 1 },
    {
      announcement: (_session, bytes) => announced.push(Buffer.from(bytes).toString()),
      ready: () => undefined,
    },
    { timers: time, logger: silentLogger },
  );
  links.serve("work", () => {
    const owner = new Owner();
    accepted.push(owner);
    return owner;
  });
  return { links, accepted, announced, time };
}

describe("Links", () => {
  it("opens a link only to a node with a session", () => {
    const { links } = linksOf();
    expect(links.open("peer", "work", new Owner())).toBeUndefined();
    links.attach(new FakeSession("peer").session);
    expect(links.open("peer", "work", new Owner())).toBeTypeOf("number");
  });

  it("carries messages of each link on its own channel, both ways", () => {
    const { links } = linksOf();
    const peer = new FakeSession("peer");
    links.attach(peer.session);
    const owners = [new Owner(), new Owner()];
    const [one, two] = owners.map((owner) => links.open("peer", "work", owner) ?? 0);
    links.send(one ?? 0, Buffer.from("to one"));
    links.send(two ?? 0, Buffer.from("to two"));
    expect(peer.sent.map(([, text]) => text)).toEqual(["to one", "to two"]);
    peer.receive(peer.sent[1]?.[0] ?? 0, "for two");
    expect(owners.map((owner) => owner.events)).toEqual([[], ["for two"]]);
  });

  it("gives a channel that the peer opened to whoever accepts it", () => {
    const { links, accepted } = linksOf();
    const peer = new FakeSession("peer");
    links.attach(peer.session);
    peer.receive(2, "hello");
    peer.receive(2, "more");
    expect(accepted.map((owner) => owner.events)).toEqual([["hello", "more"]]);
    peer.peerCloses(2);
    expect(accepted[0]?.events.at(-1)).toBe("lost");
  });

  it("closes a channel of a service that nobody takes, and nothing else", () => {
    const { links, accepted } = linksOf();
    const peer = new FakeSession("peer");
    links.attach(peer.session);
    peer.receive(99, "of a later version");
    expect(peer.sent).toEqual([[99, "closed"]]);
    expect([accepted, peer.closedWith]).toEqual([[], []]);
    expect(links.open("own", "later", new Owner())).toBeUndefined();
  });

  it("has a peer wait that sent much which no engine has taken yet, and no other", async () => {
    const { links, time } = linksOf();
    const [much, little] = [new FakeSession("much"), new FakeSession("little")];
    for (const { session } of [much, little]) links.attach(session);
    const large = "a".repeat(200_000);
    for (const channel of [2, 2, 4]) much.receive(channel, large);
    expect(much.sent).toEqual([]);
    links.engineWaits(true);
    for (const channel of [2, 4]) much.receive(channel, large);
    little.receive(2, large);
    expect([much.sent.splice(0), little.sent]).toEqual([[[0, "held"]], []]);
    links.engineWaits(false);
    expect(much.sent).toEqual([]);
    await time.elapse(0);
    expect(much.sent.splice(0)).toEqual([[0, "resumed"]]);
    // Where others keep the engines busy, it waits for a second.
    links.engineWaits(true);
    await time.elapse(5_000);
    for (const channel of [2, 4]) much.receive(channel, large);
    await time.elapse(999);
    expect(much.sent.splice(0)).toEqual([[0, "held"]]);
    await time.elapse(1);
    expect(much.sent).toEqual([[0, "resumed"]]);
  });

  it("has a peer wait that sends empty messages faster than an engine takes them", () => {
    const { links } = linksOf();
    const peer = new FakeSession("peer");
    links.attach(peer.session);
    links.engineWaits(true);
    for (let count = 0; count < 5_000; count++) peer.receive(2, "");
    expect(peer.sent).toEqual([[0, "held"]]);
  });

  it("ends the session of a peer that opens a second data lane", () => {
    const { session, closedWith } = new FakeSession("peer");
    const onLane: PeerSession["onLane"] = (listener) => {
      listener(session.openLane());
      listener(session.openLane());
    };
    linksOf().links.attach({ ...session, dialled: false, onLane });
    expect(closedWith).toEqual(["MALFORMED"]);
  });

  it("takes channel 0 for announcements", () => {
    const { links, announced, accepted } = linksOf();
    const peer = new FakeSession("peer");
    links.attach(peer.session);
    peer.receive(0, "demands");
    links.announce(Buffer.from("ours"));
    expect(announced).toEqual(["demands"]);
    expect(accepted).toEqual([]);
    expect(peer.sent).toEqual([[0, "ours"]]);
  });

  const ends: [SessionEnd["code"], boolean, string][] = [
    ["TRANSPORT_LOST", false, "lost"],
    ["SHUTDOWN", true, "ended"],
    ["DRAINING", true, "ended"],
    ["SUPERSEDED", true, "lost"],
    ["DUPLICATE_SESSION", true, "lost"],
  ];
  it.each(ends)("after %s (clean: %s) a link is %s", (code, clean, expected) => {
    const { links } = linksOf();
    const peer = new FakeSession("peer");
    links.attach(peer.session);
    const owner = new Owner();
    const link = links.open("peer", "work", owner) ?? 0;
    peer.end(code, clean);
    links.send(link, Buffer.from("too late"));
    expect(owner.events).toEqual([expected]);
    expect(peer.sent).toEqual([]);
  });

  it("ends the links of a session that another one replaces, and keeps the new ones", () => {
    const { links } = linksOf();
    const [older, newer] = [new FakeSession("peer"), new FakeSession("peer")];
    links.attach(older.session);
    const first = new Owner();
    links.open("peer", "work", first);
    links.attach(newer.session);
    const second = new Owner();
    const link = links.open("peer", "work", second) ?? 0;
    older.end("SUPERSEDED", true);
    links.send(link, Buffer.from("on"));
    expect(first.events).toEqual(["lost"]);
    expect(second.events).toEqual([]);
    expect(newer.sent.map(([, text]) => text)).toEqual(["on"]);
  });

  it("closes the session of a peer that broke the protocol", () => {
    const { links } = linksOf();
    const peer = new FakeSession("peer");
    links.attach(peer.session);
    links.refuse(links.open("peer", "work", new Owner()) ?? 0, "rubbish");
    expect(peer.closedWith).toEqual(["MALFORMED"]);
  });

  it("links two engines of this node, a turn later", async () => {
    const { links, accepted } = linksOf();
    const owner = new Owner();
    const link = links.open("own", "work", owner) ?? 0;
    links.send(link, Buffer.from("hello"));
    expect(accepted[0]?.events).toEqual([]);
    await Promise.resolve();
    expect(accepted[0]?.events).toEqual(["hello"]);
    links.close(link);
    await Promise.resolve();
    expect(accepted[0]?.events).toEqual(["hello", "lost"]);
    expect(owner.events).toEqual([]);
  });

  it("ends a link inside the node, and not the process, when an engine throws", async () => {
    const { links, accepted } = linksOf();
    const owner = new Owner();
    const link = links.open("own", "work", owner) ?? 0;
    const [far] = accepted;
    if (far === undefined) throw new Error("not accepted");
    far.onMessage = () => {
      throw new Error("a bug");
    };
    links.send(link, Buffer.from("hello"));
    await Promise.resolve();
    expect(owner.events).toEqual(["lost"]);
    expect(far.events).toEqual(["lost"]);
  });

  it("takes a session that ended in the turn in which it opened", () => {
    const { links } = linksOf();
    const { session } = new FakeSession("peer");
    const over: PeerSession = {
      ...session,
      openLane: () => {
        throw new TransportError("CLOSED", "the session has ended");
      },
    };
    links.attach(over);
    expect(links.open("peer", "work", new Owner())).toBeUndefined();
  });
});
