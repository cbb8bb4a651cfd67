/** Compares an answer with the machines that really ran. Faults of agents, disks or the network excuse nothing. */
import type { Life } from "../fleet/machines.js";
import type { Span, Verdict } from "./findings.js";
import type { Probe } from "./probe.js";

/** A machine that started or ended within the span may be listed or not. */
export function judge(
  endpoints: readonly string[],
  lives: readonly Readonly<Life>[],
  lists: Probe["lists"],
  { fromMs, toMs }: Span,
): Verdict {
  const listed = new Set(endpoints);
  const known = new Map(lives.map((life) => [life.machine[lists], life]));
  const dead = [...listed].flatMap((endpoint) => {
    const life = known.get(endpoint);
    if (life === undefined) return [endpoint];
    return life.endedMs < fromMs ? [life.machine.id] : [];
  });
  const ranThroughout = lives.filter(({ registeredMs, endedMs }) => registeredMs < fromMs && endedMs > toMs);
  return { dead, missing: ranThroughout.flatMap(({ machine }) => (listed.has(machine[lists]) ? [] : [machine.id])) };
}
