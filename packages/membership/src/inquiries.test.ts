/** Which responses decide an inquiry. */
import { expect, test } from "vitest";
import { defaultMembershipConfig } from "./config.ts";
import type { MembershipEffect } from "./effects.ts";
import type { Member } from "./member.ts";
import { addressOf, Conversation, messagesTo, nodeIdOf, peer, third } from "./testing/conversation.ts";

/** Fires the inquiry timers among `effects` in order, until `untilMs`. Returns all effects that follow from them. */
function fire(talk: Conversation, effects: readonly MembershipEffect[], untilMs: number): MembershipEffect[] {
  return effects.flatMap((effect) => {
    if (effect.kind !== "wake" || effect.timer.kind !== "inquiry" || effect.timer.atMs > untilMs) return [];
    talk.nowMs = effect.timer.atMs;
    const next = talk.handle({ kind: "wake", timer: effect.timer });
    return [...next, ...fire(talk, next, untilMs)];
  });
}

/** Tells the node about `peer`, and lets the direct ping time out. Returns the number of the request to `third`. */
function askHelperAbout(talk: Conversation, member: Member): number {
  const sent = fire(talk, talk.hear(third, { kind: "rumour", member, accuser: third.nodeId }), 999);
  return messagesTo(third.address, sent).flatMap((it) => (it.kind === "ping-request" ? it.seq : []))[0] ?? -1;
}

const silencesIn = (effects: readonly MembershipEffect[]): boolean[] =>
  effects.flatMap((effect) => (effect.kind === "silence" ? effect.isConfirmed : []));

test("an inquiry confirms a suspect's silence with a helper's nack, until the suspect is heard from", () => {
  const talk = new Conversation();
  const seq = askHelperAbout(talk, { ...peer, state: "suspect" });
  expect(silencesIn(fire(talk, talk.hear(third, { kind: "nack", seq }), 999))).toEqual([true]);
  expect(silencesIn(talk.handle({ kind: "heard", node: peer.nodeId }))).toEqual([false]);
  expect([talk.stateOf(peer)?.state, talk.membership.localHealth]).toEqual(["suspect", 0]);
});

test("an inquiry confirms nothing if the suspect responds to a helper", () => {
  const talk = new Conversation();
  const seq = askHelperAbout(talk, { ...peer, state: "suspect" });
  const effects = talk.hear(third, { kind: "nack", seq }, { kind: "relayed-ack", seq, target: peer.nodeId });
  expect(silencesIn(fire(talk, effects, 999))).toEqual([]);
});

test("an inquiry revives a dead member only with the response to its own request", () => {
  const talk = new Conversation();
  talk.hear(third, { kind: "rumour", member: { ...peer, state: "dead" } });
  const seq = askHelperAbout(talk, { ...peer, incarnation: 1 });
  talk.hear(third, { kind: "relayed-ack", seq: seq + 1, target: peer.nodeId });
  expect(talk.stateOf(peer)?.state).toBe("dead");
  talk.hear(third, { kind: "relayed-ack", seq, target: peer.nodeId });
  expect(talk.stateOf(peer)).toMatchObject({ state: "alive", incarnation: 1 });
});

test("the number of open inquiries is limited", () => {
  const talk = new Conversation();
  const pinged = Array.from({ length: 40 }, (_, n) => {
    const member: Member = { ...peer, nodeId: nodeIdOf(n + 3), address: addressOf(n + 3), state: "suspect" };
    return messagesTo(member.address, talk.hear(third, { kind: "rumour", member, accuser: third.nodeId }));
  });
  expect(pinged.flat().filter(({ kind }) => kind === "ping")).toHaveLength(defaultMembershipConfig.inquiriesMax);
});
