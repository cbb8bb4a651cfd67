/** Draws a history of hosts from a seed, plays it, and returns what it has violated. */
import { must, Rng } from "@patina/base";
import { HostHistory } from "./history.ts";

/** Steps of one theme meet each other more often. */
const THEMES = [
  ["crash", "shutdown", "stop", "start", "cut", "router", "site", "heal", "add", "firewall", "slow", "wait", "wait"],
  [
    "crash",
    "shutdown",
    "stop",
    "start",
    "reuse",
    "reimage",
    "wipe",
    "adopt",
    "hand",
    "drain",
    "resume",
    "remove",
    "wait",
    "wait",
  ],
  ["cut", "heal", "reuse", "hand", "crash", "start", "shutdown", "clone", "slow", "wait", "wait"],
];
const WAITS = ["1s", "5s", "30s", "2m", "2m", "20m", "2d", "5d"];
const TRIES_MAX = 60;

export async function playRandomHistory(seed: number): Promise<{ history: string; violations: readonly string[] }> {
  const rng = new Rng(seed);
  const pick = <T>(all: readonly T[]): T => must(rng.pick(all), "a choice");
  const [theme, length] = [pick(THEMES), 3 + rng.below(7)];
  const options = { seed, hosts: 2 + rng.below(4), routers: 1 + rng.below(2), areProbesInconclusive: seed % 4 === 0 };
  return HostHistory.with(options, async (history) => {
    const steps: string[] = [];
    const wordsFor = (verb: string): string[] => {
      if (verb === "wait") return [pick(WAITS)];
      if (verb === "router") return [String(rng.below(options.routers)), pick(["0", "1", "01", "-"])];
      return ["heal", "add", "firewall", "slow"].includes(verb) ? [] : [pick(history.world.hosts).id];
    };
    for (let tries = 0; steps.length < length && tries < TRIES_MAX; tries++) {
      const verb = pick(theme);
      const step = [verb, ...wordsFor(verb)].join(" ");
      if (await history.play(step)) steps.push(step);
    }
    await history.play("wait 2m; heal; wait 2m");
    return { history: `${JSON.stringify(options)} ${steps.join("; ")}`, violations: history.invariants.violations };
  });
}
