/** Tests one node with datagrams written by hand. */
import { Rng } from "@patina/base";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { defaultMembershipConfig } from "./config.ts";
import type { Member } from "./member.ts";
import { Membership } from "./membership.ts";
import type { Message } from "./message.ts";
import type { MembershipEffect } from "./effects.ts";
import {
  addressOf,
  bytesOf,
  cluster,
  Conversation,
  messagesTo,
  nodeIdOf,
  peer,
  third,
  WALL_MS,
} from "./testing/conversation.ts";

test("members that were already gone in an earlier run are reported at the start", () => {
  const dead: Member = { ...peer, state: "dead" };
  const membership = new Membership({
    cluster,
    self: { nodeId: nodeIdOf(0), boot: 5, address: addressOf(0), meta: { api: "http://n0" } },
    seeds: [],
    remembered: [dead, third],
    config: defaultMembershipConfig,
    rng: new Rng(1),
  });
  const effects = membership.handle({ kind: "start" }, { monotonicMs: 0, wallMs: WALL_MS });
  expect(effects.filter(({ kind }) => kind === "member")).toEqual([
    { kind: "member", member: dead, previous: undefined },
  ]);
});

test("a member whose port refuses connections is suspected at once, and told so", () => {
  const talk = new Conversation();
  talk.hear(peer);
  const effects = talk.handle({ kind: "unreachable", node: peer.nodeId });
  expect(talk.stateOf(peer)?.state).toBe("suspect");
  expect(messagesTo(peer.address, effects)).toContainEqual(
    expect.objectContaining({ kind: "rumour", member: { ...peer, state: "suspect" } }),
  );
  expect(talk.handle({ kind: "unreachable", node: third.nodeId })).toEqual([]);
});

describe("an ack with another roster hash", () => {
  const ack = (seq: number): Message => ({ kind: "ack", seq, rosterHash: 1, lagMs: 0 });
  /** The number of a ping to `peer`, sent because `third` asks for it. */
  const pinged = (talk: Conversation): number => {
    const request = { kind: "ping-request", seq: 9, target: peer.nodeId, address: peer.address } as const;
    const sent = messagesTo(peer.address, talk.hear(third, request));
    return sent.flatMap((each) => (each.kind === "ping" ? [each.seq] : []))[0] ?? -1;
  };
  const mismatch = (talk: Conversation): string[] => {
    const effects = talk.hear(peer, ack(pinged(talk)));
    return messagesTo(peer.address, effects).map(({ kind }) => kind);
  };

  test("is ignored if it does not answer our ping to that member", () => {
    const talk = new Conversation();
    talk.hear(peer);
    const seq = pinged(talk);
    const [own, others, lagging] = [ack(seq), ack(seq + 1), { ...ack(seq + 1), lagMs: 60_000 } as Message];
    expect([talk.hear(peer, others), talk.hear(peer, lagging), talk.hear(third, own)]).toEqual([[], [], []]);
    expect(messagesTo(peer.address, talk.hear(peer, own)).map(({ kind }) => kind)).toContain("roster-request");
  });

  test("makes both exchange their rosters, and not again for a while", () => {
    const talk = new Conversation();
    talk.hear(third);
    expect(mismatch(talk)).toEqual(["roster-request", "rumour", "rumour"]);
    talk.nowMs += defaultMembershipConfig.exchangeIntervalMs - 1;
    expect(mismatch(talk)).toEqual([]);
    talk.nowMs += defaultMembershipConfig.exchangeAnywayMs;
    expect(mismatch(talk)).toEqual(["roster-request", "rumour", "rumour"]);
  });
});

describe("an accused node", () => {
  test("refutes with a higher incarnation, and trusts itself a little less", () => {
    const talk = new Conversation();
    const accused: Member = { ...talk.membership.self(), incarnation: 3, state: "suspect" };
    const effects = talk.hear(peer, { kind: "rumour", member: accused, accuser: third.nodeId });
    expect(talk.membership.self()).toMatchObject({ incarnation: 4, state: "alive" });
    expect(talk.membership.localHealth).toBe(1);
    const reply = effects.find((effect) => effect.kind === "datagram" && effect.to === peer.address);
    expect(reply).toBeDefined();
  });

  test("ignores an accusation of an earlier boot", () => {
    const talk = new Conversation();
    talk.hear(peer, { kind: "rumour", member: { ...talk.membership.self(), boot: 4, incarnation: 9, state: "dead" } });
    expect(talk.membership.self().incarnation).toBe(0);
  });

  test.each(["dead", "left"] as const)(
    "that hears of a later start of itself, %s, reports that it must end",
    (state) => {
      const talk = new Conversation();
      const later: Member = { ...talk.membership.self(), boot: 9, state };
      expect(talk.hear(peer, { kind: "rumour", member: later })).toContainEqual({ kind: "outlived", boot: 9 });
    },
  );

  test("that hears of a later start of itself, alive, refuses the record and continues", () => {
    const talk = new Conversation();
    const later: Member = { ...talk.membership.self(), boot: 9 };
    const kinds = talk.hear(peer, { kind: "rumour", member: later }).map(({ kind }) => kind);
    expect(kinds).toContain("refused");
    expect(kinds).not.toContain("outlived");
  });

  test("refuses an incarnation that is too high to be refuted", () => {
    const talk = new Conversation();
    const member: Member = { ...talk.membership.self(), incarnation: 2 ** 40, state: "dead" };
    const effects = talk.hear(peer, { kind: "rumour", member });
    expect(effects).toContainEqual({ kind: "refused", from: peer.address, reason: "implausible" });
    expect(talk.membership.self().incarnation).toBe(0);
  });
});

describe("a rumour", () => {
  test("about a known member is accepted, although our clock was set back to before that member started", () => {
    const talk = new Conversation();
    const member: Member = { ...third, boot: WALL_MS };
    talk.hear(peer, { kind: "rumour", member });
    talk.clockMs -= 3_600_000;
    talk.hear(peer, { kind: "rumour", member: { ...member, state: "left" } });
    expect(talk.stateOf(member)?.state).toBe("left");
  });

  test("does not replace a start that lies in the future since our clock was corrected, but the node itself does", () => {
    const talk = new Conversation();
    talk.clockMs += 3_600_000;
    talk.hear({ ...third, boot: WALL_MS + 3_600_000 });
    const restarted: Member = { ...third, boot: WALL_MS };
    talk.hear(restarted);
    talk.clockMs -= 3_600_000;
    talk.hear(peer, { kind: "rumour", member: restarted });
    expect(talk.stateOf(third)?.boot).toBe(WALL_MS + 3_600_000);
    talk.hear(restarted);
    expect(talk.stateOf(third)).toMatchObject({ boot: WALL_MS, state: "alive" });
  });

  test("that a dead node is alive does not revive it, but makes us ask the node itself", () => {
    const talk = new Conversation();
    talk.hear(peer, { kind: "rumour", member: { ...third, state: "dead" }, ageMs: 0 });
    expect(talk.stateOf(third)?.state).toBe("dead");
    const effects = talk.hear(peer, { kind: "rumour", member: { ...third, incarnation: 1 } });
    expect(talk.stateOf(third)?.state).toBe("dead");
    expect(messagesTo(third.address, effects).map(({ kind }) => kind)).toContain("ping");
    talk.hear({ ...third, incarnation: 1 });
    expect(talk.stateOf(third)?.state).toBe("alive");
  });

  test("that a present node is dead is one accusation, which the node can refute", () => {
    const talk = new Conversation();
    talk.hear(third);
    const effects = talk.hear(peer, { kind: "rumour", member: { ...third, state: "dead" }, ageMs: 0 });
    expect(talk.stateOf(third)?.state).toBe("suspect");
    expect(messagesTo(third.address, effects)).toContainEqual(
      expect.objectContaining({ kind: "rumour", member: { ...third, state: "suspect" } }),
    );
    talk.hear({ ...third, incarnation: 1 });
    expect(talk.stateOf(third)?.state).toBe("alive");
  });

  test("about a death older than a tombstone's lifetime is ignored", () => {
    const talk = new Conversation();
    const ageMs = defaultMembershipConfig.tombstoneMs;
    talk.hear(peer, { kind: "rumour", member: { ...third, state: "dead" }, ageMs });
    expect(talk.stateOf(third)).toBeUndefined();
  });
});

describe("a node that does not know that it was declared dead", () => {
  test("is told so, at most once a second", () => {
    const talk = new Conversation();
    talk.hear(peer, { kind: "rumour", member: { ...third, state: "dead" }, ageMs: 0 });
    const told = (): number => {
      return messagesTo(third.address, talk.hear(third)).filter((message) => {
        return message.kind === "rumour" && message.member.nodeId === third.nodeId && message.member.state === "dead";
      }).length;
    };
    expect(told()).toBe(1);
    talk.nowMs += 999;
    expect(told()).toBe(0);
    talk.nowMs += 1;
    expect(told()).toBe(1);
    expect(talk.stateOf(third)?.state).toBe("dead");
  });
});

describe("members that are silent at the same time", () => {
  test("are not asked to probe each other while there are other helpers", () => {
    const talk = new Conversation();
    const peers = [1, 2, 3, 4, 5, 6].map((n): Member => ({ ...peer, nodeId: nodeIdOf(n), address: addressOf(n) }));
    for (const it of peers) talk.hear(it);
    const sent = (effects: readonly MembershipEffect[], kind: Message["kind"]): Member[] =>
      peers.filter(({ address }) => messagesTo(address, effects).some((message) => message.kind === kind));
    talk.nowMs = 1_000;
    const pings = talk.handle({ kind: "wake", timer: { kind: "probe", atMs: 1_000 } });
    const silent = sent(pings, "ping");
    expect(silent.length).toBe(defaultMembershipConfig.probesPerInterval);
    talk.nowMs += defaultMembershipConfig.directTimeoutMaxMs;
    const due = pings.flatMap((it) => (it.kind === "wake" && it.timer.kind === "direct" ? [it.timer] : []));
    const helpers = due.flatMap((timer) => sent(talk.handle({ kind: "wake", timer }), "ping-request"));
    expect(helpers.length).toBe(silent.length * defaultMembershipConfig.helpersMax);
    expect(helpers.filter((it) => silent.includes(it))).toEqual([]);
  });
});

describe("a wake", () => {
  test.each([
    [0, "suspect"],
    [251, "alive"],
  ] as const)("that ends a silent probe %i ms late finds the member %s", (lateMs, state) => {
    const talk = new Conversation();
    talk.hear(peer);
    talk.nowMs = 1_000;
    talk.handle({ kind: "wake", timer: { kind: "probe", atMs: 1_000 } }); // Starts to probe the only peer.
    talk.nowMs = 2_000 + lateMs;
    talk.handle({ kind: "wake", timer: { kind: "probe", atMs: 2_000 } });
    expect(talk.stateOf(peer)?.state).toBe(state);
    expect(talk.membership.localHealth).toBe(1);
  });

  test("that ends a suspicion late leaves time for a refutation that is still unread", () => {
    const talk = new Conversation();
    talk.hear(peer);
    for (const atMs of [1_000, 2_000]) {
      talk.nowMs = atMs;
      talk.handle({ kind: "wake", timer: { kind: "probe", atMs } });
    }
    expect(talk.stateOf(peer)?.state).toBe("suspect");
    const dueMs = 2_000 + defaultMembershipConfig.suspicionMinMs;
    talk.nowMs = dueMs + 3_000;
    talk.handle({ kind: "wake", timer: { kind: "suspicion", atMs: dueMs, node: peer.nodeId } });
    expect(talk.stateOf(peer)?.state).toBe("suspect");
    talk.hear({ ...peer, incarnation: 1 });
    expect(talk.stateOf(peer)?.state).toBe("alive");
  });

  test.each([1, 2, 3, 9])("that begins a round probes at most three of %i members, none of them twice", (count) => {
    const talk = new Conversation();
    const peers = Array.from({ length: count }, (_, i) => ({
      ...peer,
      nodeId: nodeIdOf(1 + i),
      address: addressOf(1 + i),
    }));
    for (const each of peers) talk.hear(each);
    for (let atMs = 1_000; atMs <= 5_000; atMs += 1_000) {
      talk.nowMs = atMs;
      for (const each of peers) talk.hear(each, { kind: "ping", seq: 1, target: nodeIdOf(0), rosterHash: 0 });
      const effects = talk.handle({ kind: "wake", timer: { kind: "probe", atMs } });
      const pinged = peers.map(
        ({ address }) => messagesTo(address, effects).filter(({ kind }) => kind === "ping").length,
      );
      expect(Math.max(...pinged)).toBe(1);
      const probed = pinged.filter((pings) => pings > 0).length;
      expect(probed).toBeGreaterThan(0);
      expect(probed).toBeLessThanOrEqual(Math.min(count, defaultMembershipConfig.probesPerInterval));
      if (count === 9) expect(probed).toBe(defaultMembershipConfig.probesPerInterval); // A third of a cycle.
    }
  });

  test("that is stale does nothing", () => {
    const talk = new Conversation();
    talk.hear(peer);
    talk.nowMs = 100;
    expect(talk.handle({ kind: "wake", timer: { kind: "probe", atMs: 77 } })).toEqual([]);
    expect(talk.handle({ kind: "wake", timer: { kind: "direct", atMs: 100, seq: 1 } })).toEqual([]);
    expect(talk.handle({ kind: "wake", timer: { kind: "suspicion", atMs: 100, node: peer.nodeId } })).toEqual([]);
  });

  test("finds a member alive that was heard on a stream, although it answered no probe", () => {
    const talk = new Conversation();
    talk.hear(peer);
    talk.nowMs = 1_000;
    talk.handle({ kind: "wake", timer: { kind: "probe", atMs: 1_000 } });
    talk.nowMs = 1_500;
    talk.handle({ kind: "heard", node: peer.nodeId });
    talk.nowMs = 2_000;
    talk.handle({ kind: "wake", timer: { kind: "probe", atMs: 2_000 } });
    expect(talk.stateOf(peer)?.state).toBe("alive");
  });
});

describe("a datagram that is refused", () => {
  const refusedAs = (bytes: Uint8Array): unknown => {
    const talk = new Conversation();
    const before = [talk.membership.self(), talk.membership.members()];
    const effects = talk.handle({ kind: "datagram", from: "9.9.9.9:9", bytes });
    expect([talk.membership.self(), talk.membership.members()]).toEqual(before);
    expect(effects).toHaveLength(1);
    return effects[0]?.kind === "refused" ? effects[0].reason : effects[0];
  };
  const ping: Message = { kind: "ping", seq: 1, target: nodeIdOf(0), rosterHash: 0 };

  test.each([
    ["foreign-cluster", bytesOf(peer, [ping], { name: "fra", generation: 1 })],
    ["foreign-cluster", bytesOf(peer, [ping], { name: "iad", generation: 2 })],
    ["malformed", bytesOf(peer, [ping]).slice(0, -1)],
    ["oversized", new Uint8Array(1_201)],
    ["misdirected", bytesOf(peer, [{ ...ping, target: third.nodeId }])],
    ["implausible", bytesOf({ ...peer, boot: WALL_MS + 60_001 }, [ping])],
    ["implausible", bytesOf({ ...peer, incarnation: 2 ** 20 + 1 }, [ping])],
    ["implausible", bytesOf({ ...peer, nodeId: nodeIdOf(0), boot: 6 }, [])],
  ])("as %s changes nothing", (reason, bytes) => {
    expect(refusedAs(bytes)).toBe(reason);
  });

  test("because its bytes are random changes nothing", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 1_300 }), (bytes) => {
        expect(["malformed", "oversized", "foreign-cluster"]).toContain(refusedAs(bytes));
      }),
    );
  });
});

test.each([
  [10, 1],
  [100, 8],
])("among %i members, late timers slow the probes and the agent down by a factor of %i", (size, factor) => {
  const talk = new Conversation();
  for (let i = 1; i < size; i++) talk.hear({ ...peer, nodeId: nodeIdOf(i), address: addressOf(i) });
  const told = [1];
  for (let atMs = 1000; atMs < 60_000; atMs = talk.nowMs + 1000) {
    talk.nowMs = atMs + 100;
    const effects = talk.handle({ kind: "wake", timer: { kind: "reconnect", atMs } });
    for (const effect of effects) if (effect.kind === "slowdown") told.push(effect.factor);
  }
  expect(told).toEqual(Array.from({ length: factor }, (_, n) => n + 1));
  expect(talk.membership.localHealth).toBe(factor - 1);
});
