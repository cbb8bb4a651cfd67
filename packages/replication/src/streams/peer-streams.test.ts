/** Streams to members: which are accepted, when they are dialed again, and when a peer lags. */
import type { ClusterId, NodeId } from "@patina/base";
import { decodeFrame, type Frame, PROTOCOL } from "@patina/gossip";
import { beforeEach, describe, expect, test } from "vitest";
import { testAgentConfig } from "../config.ts";
import { PeerStreams } from "./peer-streams.ts";
import type { Effect } from "../protocol.ts";

/** Small limits that still let a few frames into every lane. */
const config = {
  ...testAgentConfig,
  peerWindowBytes: 2 << 10,
  laneBytesMax: { control: 16 << 10, urgent: 8 << 10, own: 16 << 10, relayed: 8 << 10, repair: 8 << 10 },
};
type Hello = Extract<Frame, { kind: "hello" }>;
const idOf = (n: number): NodeId => n.toString(16).padStart(32, "0");
const [SELF, PEER, OTHER] = [idOf(1), idOf(2), idOf(3)];
const cluster: ClusterId = { name: "iad", generation: 3 };
const hello = (node: NodeId, change: Partial<Hello> = {}): Hello => {
  return { kind: "hello", protocol: PROTOCOL, cluster, node, ...change };
};
const kinds = (effects: readonly Effect[]): string[] => effects.map(({ kind }) => kind);

let streams: PeerStreams;
beforeEach(() => {
  streams = new PeerStreams({ nodeId: SELF, boot: 7, address: "a:1" }, cluster, config);
});

function dial(node: NodeId, address = "b:1"): string {
  const [effect] = streams.connect(node, address);
  if (effect?.kind !== "open-stream") throw new Error(`not dialed: ${JSON.stringify(effect)}`);
  return effect.stream;
}

function ready(node: NodeId): string {
  const stream = dial(node);
  streams.onOpened(stream, "out");
  streams.onHello(stream, hello(node));
  return stream;
}

describe("a stream we dial", () => {
  test("greets when it opens, and is ready once the other end has greeted", () => {
    const stream = dial(PEER);
    expect(streams.send(PEER, "own", new Uint8Array(1))).toEqual([]);
    const greeting = streams.onOpened(stream, "out");
    expect(greeting.map((it) => it.kind === "send" && decodeFrame(it.bytes, config.gossip))).toEqual([
      hello(SELF),
      { kind: "start", boot: 7, address: "a:1" },
    ]);
    expect([streams.reachable(), streams.nodeOf(stream)]).toEqual([[], undefined]);
    expect(streams.onHello(stream, hello(PEER))).toEqual({ effects: [], node: PEER });
    expect([streams.reachable(), streams.nodeOf(stream)]).toEqual([[PEER], PEER]);
    expect(streams.send(PEER, "own", new Uint8Array([7]))).toEqual([
      { kind: "send", stream, bytes: new Uint8Array([7]) },
    ]);
  });

  test("is dialed once per address, and again when the member moves", () => {
    const stream = dial(PEER, "b:1");
    expect(streams.connect(PEER, "b:1")).toEqual([]);
    expect(streams.redial(PEER)).toEqual([]);
    expect(streams.connect(PEER, "b:2")).toEqual([{ kind: "close-stream", stream, reason: "member moved" }]);
    expect(kinds(streams.onClosed(stream).effects)).toEqual(["wake"]);
    expect(streams.redial(PEER)[0]).toMatchObject({ kind: "open-stream", address: "b:2" });
  });

  test("is refused if another node answers, and redialed after growing delays", () => {
    const pauses: number[] = [];
    let stream = dial(PEER);
    for (let i = 0; i < 9; i++) {
      streams.onOpened(stream, "out");
      expect(streams.onHello(stream, hello(OTHER)).refused?.reason).toBe("another node answers at this address");
      const [wake] = streams.onClosed(stream).effects;
      pauses.push(wake?.kind === "wake" ? wake.afterMs : -1);
      const [open] = streams.redial(PEER);
      stream = open?.kind === "open-stream" ? open.stream : "";
    }
    const { redialMinMs, redialMaxMs } = config;
    expect(pauses).toEqual(Array.from({ length: 9 }, (_, i) => Math.min(redialMaxMs, redialMinMs * 2 ** i)));
    streams.onOpened(stream, "out");
    streams.onHello(stream, hello(PEER));
    expect(streams.onClosed(stream).effects).toMatchObject([{ kind: "wake", afterMs: redialMinMs }]);
  });

  test("is redialed at once by redialAll if it is missing", () => {
    const stream = dial(PEER);
    ready(OTHER);
    streams.onClosed(stream);
    expect(streams.redialAll()).toMatchObject([{ kind: "open-stream", node: PEER }, { kind: "wake" }]);
    expect(streams.redialAll()).toEqual([]);
  });

  test("has one pending redial at a time, even if the member is dialed in between", () => {
    let due = 0;
    let stream = dial(PEER);
    for (let i = 0; i < 5; i++) {
      due += streams.onClosed(stream).effects.length;
      stream = dial(PEER); // A member that alternates between suspect and alive is dialed each time.
    }
    expect(due).toBe(1);
    expect(streams.redial(PEER)).toEqual([]);
    expect(kinds(streams.onClosed(stream).effects)).toEqual(["wake"]);
  });

  test("is closed when its member is gone, and starts over without delay when it returns", () => {
    const stream = ready(PEER);
    expect(streams.disconnect(PEER)).toEqual([{ kind: "close-stream", stream, reason: "member gone" }]);
    expect(streams.onClosed(stream)).toEqual({ effects: [], node: PEER });
    expect(streams.redial(PEER)).toEqual([]);
    expect(streams.reachable()).toEqual([]);
    const again = dial(PEER);
    expect(streams.onClosed(again).effects).toMatchObject([{ kind: "wake", afterMs: config.redialMinMs }]);
  });

  test("is closed and redialed if the greeting does not come in time", () => {
    const [, wake] = streams.connect(PEER, "b:1");
    expect(wake).toEqual({
      kind: "wake",
      afterMs: config.greetingTimeoutMs,
      timer: { kind: "greeting", stream: "out-1" },
    });
    expect(streams.onGreetingDue("out-1")).toEqual([{ kind: "close-stream", stream: "out-1", reason: "no greeting" }]);
    expect(kinds(streams.onClosed("out-1").effects)).toEqual(["wake"]);
    expect(streams.onGreetingDue("out-1")).toEqual([]);
    const stream = ready(OTHER);
    expect(streams.onGreetingDue(stream)).toEqual([]);
  });

  test("belongs to the node that greets if only an address was dialed, and is not redialed", () => {
    const [open, wake] = streams.dialOnce("c:1");
    expect([open, wake?.kind]).toEqual([
      { kind: "open-stream", stream: "out-1", node: undefined, address: "c:1" },
      "wake",
    ]);
    streams.onOpened("out-1", "out", OTHER);
    expect(streams.onHello("out-1", hello(PEER)).refused?.reason).toBe("its certificate names another node");
    expect([streams.onHello("out-1", hello(OTHER)).node, streams.reachable()]).toEqual([OTHER, [OTHER]]);
    expect(streams.onClosed("out-1")).toEqual({ effects: [], node: OTHER });
  });

  test("is unusable after a refusal, left for the other end to close, and redialed late", () => {
    const stream = ready(PEER);
    expect(kinds(streams.refuse(stream, new Uint8Array([1])))).toEqual(["send", "wake"]);
    expect([streams.isRefusedByUs(stream), streams.nodeOf(stream), streams.reachable()]).toEqual([true, undefined, []]);
    expect(streams.onGreetingDue(stream)).toEqual([{ kind: "close-stream", stream, reason: "no greeting" }]);
    expect(streams.onClosed(stream).effects).toMatchObject([{ kind: "wake", afterMs: config.redialMaxMs }]);
    streams.redial(PEER);
    const again = "out-2";
    streams.onOpened(again, "out");
    streams.onHello(again, hello(PEER));
    expect(streams.onRefusedByPeer(again, "outlived")).toEqual([
      { kind: "close-stream", stream: again, reason: "outlived" },
    ]);
    expect(streams.onClosed(again).effects).toMatchObject([{ kind: "wake", afterMs: config.redialMaxMs }]);
  });

  test("is closed if it opens when it is not needed any more", () => {
    expect(streams.onOpened("out-99", "out")).toEqual([{ kind: "close-stream", stream: "out-99", reason: "unwanted" }]);
  });
});

describe("an accepted stream", () => {
  test("is greeted back, and carries answers while there is no dialed stream", () => {
    expect(kinds(streams.onOpened("in-1", "in"))).toEqual(["wake"]);
    const { effects, node } = streams.onHello("in-1", hello(PEER));
    expect([kinds(effects), node, streams.reachable()]).toEqual([["send", "send"], PEER, [PEER]]);
    expect(streams.send(PEER, "own", new Uint8Array(1))).toMatchObject([{ stream: "in-1" }]);
    const out = ready(PEER);
    expect(streams.send(PEER, "own", new Uint8Array(1))).toMatchObject([{ stream: out }]);
    expect(streams.reachable()).toEqual([PEER]);
    streams.onClosed(out);
    expect(streams.reachable()).toEqual([PEER]);
    expect(streams.onClosed("in-1")).toEqual({ effects: [], node: PEER }); // The end that dialed redials.
    expect(streams.reachable()).toEqual([]);
  });

  test.each<[string, string, Hello]>([
    [
      "other-release",
      "it speaks protocols 98 to 99, and this member protocol 3",
      hello(PEER, { protocol: { oldest: 98, newest: 99 } }),
    ],
    [
      "other-release",
      "it speaks protocols 1 to 2, and this member protocol 3",
      hello(PEER, { protocol: { oldest: 1, newest: 2 } }),
    ],
    [
      "foreign-cluster",
      "cluster fra generation 3 is not ours",
      hello(PEER, { cluster: { name: "fra", generation: 3 } }),
    ],
    [
      "other-generation",
      "cluster iad generation 2 is not ours",
      hello(PEER, { cluster: { name: "iad", generation: 2 } }),
    ],
  ])("is closed as %s because: %s", (code, reason, greeting) => {
    streams.onOpened("in-1", "in");
    const refused = streams.onHello("in-1", greeting);
    expect(refused).toEqual({
      effects: [{ kind: "close-stream", stream: "in-1", reason }],
      refused: { code, reason },
    });
    expect([streams.reachable(), streams.nodeOf("in-1")]).toEqual([[], undefined]);
  });

  test("accepts a newer release that still speaks our protocol version", () => {
    streams.onOpened("in-1", "in");
    const next = { oldest: PROTOCOL.newest, newest: PROTOCOL.newest + 1 };
    expect(streams.onHello("in-1", hello(PEER, { protocol: next })).node).toBe(PEER);
    expect(streams.reachable()).toEqual([PEER]);
  });

  test("accepts only the node named in its certificate", () => {
    streams.onOpened("in-1", "in", OTHER);
    expect(streams.onHello("in-1", hello(PEER)).refused?.reason).toBe("its certificate names another node");
    expect(streams.reachable()).toEqual([]);
    streams.onOpened("in-2", "in", PEER);
    expect(streams.onHello("in-2", hello(PEER)).node).toBe(PEER);
  });

  test("refuses a second greeting", () => {
    streams.onOpened("in-1", "in");
    streams.onHello("in-1", hello(PEER));
    expect(streams.onHello("in-1", hello(OTHER)).refused?.reason).toBe("a second greeting");
    expect(streams.nodeOf("in-1")).toBe(PEER);
  });

  test("is closed when its member is gone, because it might never close by itself", () => {
    streams.onOpened("in-1", "in");
    streams.onHello("in-1", hello(PEER));
    expect(streams.disconnect(PEER)).toEqual([{ kind: "close-stream", stream: "in-1", reason: "member gone" }]);
  });

  test("ignores events of unknown streams", () => {
    expect(streams.onHello("in-7", hello(PEER))).toEqual({ effects: [] });
    expect(streams.onClosed("in-7")).toEqual({ effects: [], node: undefined });
    expect(streams.onFlushed("in-7", 5)).toEqual({ effects: [], caughtUp: undefined });
    expect(streams.close("in-7", "no")).toEqual([]);
  });
});

describe("a peer that cannot keep up", () => {
  const { own, repair } = config.laneBytesMax;
  const quarter = new Uint8Array(own / 4);
  const bytesOf = (effects: readonly Effect[]): number =>
    effects.reduce((sum, it) => sum + (it.kind === "send" ? it.bytes.length : 0), 0);

  test("gets one window at a time, and lags from a full lane until all lanes are empty", () => {
    const stream = ready(PEER);
    streams.onFlushed(stream, 1_000_000); // The greeting has left.
    expect(bytesOf(streams.send(PEER, "own", quarter))).toBe(quarter.length); // A single frame may exceed the window.
    for (let i = 0; i < 4; i++) expect(streams.send(PEER, "own", quarter)).toEqual([]);
    expect(streams.hasSendQueueOverflowed(PEER)).toBe(false);
    const full = streams.send(PEER, "own", quarter);
    expect(full).toEqual([{ kind: "event", event: { kind: "peer-lagging", peer: PEER } }]);
    expect(streams.send(PEER, "own", quarter)).toEqual([]);
    const left = Array.from({ length: 4 }, () => streams.onFlushed(stream, quarter.length));
    expect(left.map(({ effects, caughtUp }) => [bytesOf(effects), caughtUp])).toEqual(
      Array.from({ length: 4 }, () => [quarter.length, undefined]),
    );
    expect(streams.onFlushed(stream, quarter.length)).toEqual({ effects: [], caughtUp: PEER });
    expect([streams.hasSendQueueOverflowed(PEER), streams.onFlushed(stream, own).caughtUp]).toEqual([false, undefined]);
  });

  test("gets frames by priority, with at least a tenth for repairs", () => {
    const stream = ready(PEER);
    streams.onFlushed(stream, 1_000_000);
    const mark = (tag: number, size = config.gossip.frameBytesMax): Uint8Array => new Uint8Array(size).fill(tag);
    streams.send(PEER, "own", mark(0, config.peerWindowBytes)); // In flight.
    streams.send(PEER, "repair", mark(5, repair / 2));
    for (let i = 0; i < 14; i++) streams.send(PEER, "relayed", mark(4));
    streams.send(PEER, "own", mark(3));
    streams.send(PEER, "urgent", mark(2));
    streams.send(PEER, "control", mark(1));
    const order: number[] = [];
    for (let bytes = config.peerWindowBytes; bytes > 0;) {
      const { effects } = streams.onFlushed(stream, bytes);
      for (const it of effects) if (it.kind === "send") order.push(it.bytes[0] ?? -1);
      bytes = bytesOf(effects);
    }
    expect(order.slice(0, 3)).toEqual([1, 2, 3]);
    expect(order.indexOf(5)).toBeGreaterThan(5);
    expect(order.indexOf(5)).toBeLessThan(order.length - 1); // The repair does not come last.
    expect(order.length).toBe(18);
  });

  test("stops lagging when its stream closes", () => {
    const stream = ready(PEER);
    for (let i = 0; i < 7; i++) streams.send(PEER, "own", quarter);
    expect(streams.hasSendQueueOverflowed(PEER)).toBe(true);
    streams.onClosed(stream);
    expect(streams.hasSendQueueOverflowed(PEER)).toBe(false);
    streams.redial(PEER);
    expect(streams.hasSendQueueOverflowed(PEER)).toBe(false);
  });
});

describe("a member that has many others to dial", () => {
  const nodes = Array.from({ length: config.dialsAtOnceMax + 3 }, (_, n) => idOf(10 + n));
  const [first = "", second = ""] = nodes;
  const [early = "", middle = "", late = ""] = nodes.slice(config.dialsAtOnceMax);
  const dialedIn = (effects: readonly Effect[]) => effects.flatMap((it) => (it.kind === "open-stream" ? it.node : []));
  const connectAll = () => dialedIn(nodes.flatMap((node) => streams.connect(node, "b:1")));

  test("has only a few handshakes at a time, and begins the next when one succeeds or fails", () => {
    expect(connectAll()).toEqual(nodes.slice(0, config.dialsAtOnceMax));
    expect(dialedIn(streams.onHello("out-1", hello(first)).effects)).toEqual([early]);
    expect(dialedIn(streams.onClosed("out-2").effects)).toEqual([middle]);
    expect(dialedIn([...streams.redial(second), ...streams.redialAll()])).toEqual([]);
  });

  test("calls further members when the first ones have hung for two rounds", () => {
    connectAll();
    expect([dialedIn(streams.onRound()), dialedIn(streams.onRound())]).toEqual([[], [early, middle, late]]);
  });

  test("dials members without any stream first, and no member that is gone", () => {
    connectAll();
    streams.onOpened("in-1", "in");
    streams.onHello("in-1", hello(early));
    streams.disconnect(middle);
    const ended = ["out-1", "out-2", "out-3"].map((id) => dialedIn(streams.onClosed(id).effects));
    expect(ended).toEqual([[late], [early], []]);
  });
});

test("a refusal counts only until a dial ends in another way", () => {
  streams.onClosed(dial(PEER), true);
  expect(streams.foundNoListenerAt("b:1")).toBe(true);
  streams.onClosed(dial(PEER), false);
  expect(streams.foundNoListenerAt("b:1")).toBe(false);
});
