/** The scopes between the tiers that can be explored, by name. Every test run explores the smallest one completely. */
import type { TierScope } from "./choices.ts";

const HOUR_MS = 3_600_000;
const running = ["run 0 a", "wait 9000"];
const twoRunning = ["run 0 a", "run 0 b", "wait 9000"];
const lateMessages = ["hold send", "lose send-answer", "twice send"];
const lost = { agents: 3, isLostForGood: true };

export const TIER_SCOPES = {
  messages: {
    agents: 2,
    begin: running,
    limits: { steps: 5, write: 3, idle: 1, trap: 1, wait: 2, stop: 1 },
    traps: lateMessages,
    waits: [1000, 9000],
    about: "an app that begins and ends, with messages held, lost or repeated",
  },
  audits: {
    agents: 1,
    begin: running,
    limits: { steps: 5, write: 2, idle: 1, trap: 2, wait: 1, audit: 2 },
    traps: [
      ...lateMessages,
      "hold read-sums",
      "hold read-sums-answer",
      "hold read-index",
      "hold read-index-answer",
      "hold send-answer",
    ],
    waits: [1000],
    about: "the same with audits at any moment, and late answers",
  },
  latecomer: {
    agents: 1,
    begin: running,
    limits: { steps: 7, write: 3, trap: 1, wait: 3 },
    traps: ["hold send"],
    waits: [1000, 9000],
    about: "longer histories of one late message",
  },
  moves: {
    agents: 2,
    apps: ["a", "b"],
    begin: twoRunning,
    limits: { steps: 4, write: 2, move: 2, wait: 2, restart: 1, stop: 1 },
    waits: [1000, 4000],
    about: "machines that go to another app, and restarts",
  },
  views: {
    agents: 2,
    apps: ["a", "b"],
    begin: twoRunning,
    limits: { steps: 5, hide: 2, idle: 1, move: 1, wait: 2, restart: 1, trap: 1 },
    traps: ["hold send"],
    waits: [1000, 4000],
    about: "a schema that leaves out an app for a while",
  },
  halved: {
    agents: 2,
    isLostForGood: true,
    apps: ["a", "b"],
    begin: [...twoRunning, "stop 1", "wait 4000"],
    limits: { steps: 7, hide: 3, wait: 3, restart: 1 },
    waits: [4000],
    about: "the same while half of the region is lost for good",
  },
  onedead: {
    ...lost,
    apps: ["a", "b"],
    begin: [...twoRunning, "stop 2", "wait 4000"],
    limits: { steps: 5, write: 1, move: 1, hide: 2, wait: 2, restart: 1 },
    writers: [0, 1],
    waits: [4000],
    about: "renamed apps, changed schemas and restarts while one agent of three is dead",
  },
  lastwords: {
    ...lost,
    apps: ["a", "b"],
    begin: twoRunning,
    limits: { steps: 4, write: 2, move: 1, idle: 1, deafen: 2, stop: 1, wait: 2 },
    writers: [0, 1],
    waits: [1000, 4000],
    about: "an agent that publishes what no other hears, and is lost for good",
  },
  cores: {
    agents: 1,
    begin: running,
    limits: { steps: 4, write: 2, idle: 1, core: 2, split: 1, wait: 2, trap: 1 },
    traps: lateMessages,
    waits: [1000, 4000],
    about: "global agents that restart, lose their rows, or do not hear each other",
  },
  regions: {
    agents: 1,
    regions: 2,
    begin: running,
    limits: { steps: 4, write: 2, core: 1, split: 1, wait: 2, stop: 1, trap: 1 },
    traps: ["hold send"],
    waits: [1000, 4000],
    about: "two regions with the same app",
  },
  restored: {
    agents: 1,
    begin: [...running, "backup"],
    limits: { steps: 5, write: 2, restore: 1, split: 1, core: 1, wait: 2, trap: 1 },
    traps: ["hold send", "hold heartbeat"],
    waits: [4000],
    about: "a region restored from its backup, while an agent of before publishes on",
  },
  restoredtwice: {
    agents: 1,
    begin: [...running, "backup"],
    limits: { steps: 5, write: 2, restore: 2, split: 1, hide: 1, wait: 2 },
    waits: [4000],
    about: "the same twice, and a changed schema",
  },
  olddisk: {
    agents: 2,
    begin: running,
    limits: { steps: 4, write: 2, save: 1, back: 1, deafen: 2, part: 1, stop: 1, wait: 2 },
    writers: [0, 1],
    waits: [1000, 9000],
    about: "agents that hear late, are parted, or are put back to an older copy",
  },
  parted: {
    agents: 3,
    begin: running,
    limits: { steps: 5, write: 2, part: 2, wait: 2, stop: 1 },
    writers: [0, 1],
    waits: [1000, 9000],
    about: "one agent of three cut off from the others, and writing",
  },
  fastclock: {
    agents: 2,
    skewMs: 50_000,
    begin: running,
    limits: { steps: 5, write: 2, skew: 2, stop: 1, wait: 2 },
    writers: [0, 1],
    waits: [1000, 9000],
    about: "clocks that are 50 s ahead",
  },
  slowclock: {
    agents: 2,
    skewMs: -HOUR_MS,
    begin: running,
    limits: { steps: 5, write: 2, skew: 2, stop: 1, wait: 2 },
    writers: [0, 1],
    waits: [1000, 9000],
    about: "clocks that are an hour behind",
  },
  brake: {
    agents: 2,
    apps: ["a", "b", "c"],
    begin: ["run 0 a", "run 0 b", "run 0 c", "wait 9000"],
    limits: { steps: 5, write: 4, stop: 1, wait: 2 },
    waits: [1000, 4000],
    about: "more withdrawals at once than the brake allows, confirmed afterwards",
  },
} as const satisfies Readonly<Record<string, TierScope>>;

export type TierScopeName = keyof typeof TIER_SCOPES;

export function isTierScope(name: string): name is TierScopeName {
  return Object.hasOwn(TIER_SCOPES, name);
}
