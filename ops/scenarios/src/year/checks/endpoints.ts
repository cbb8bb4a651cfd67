/** Judges each answer that the observer gets: a wrong endpoint needs an allowance that names it. */
import {
  DEFAULT_APP,
  type Fleet,
  type Host,
  Observer,
  type ObserverOptions,
  type Subject,
  type Verdict,
} from "@patina/testkit";
import { DELAYS_MS, WITHIN_MS } from "../delays.js";
import { SERVED_APP } from "../services.js";
import type { Verdicts, WrongEndpoint } from "./verdicts.js";

const ASK_EVERY_MS = 3000;
/** A worker that reaches no router names this gap, since it does not know the other regions. */
const ALL_OTHERS = "(all others)";

/** `b5eda3d` has only these at every host. */
export const EARLIER_INTERFACES: Partial<ObserverOptions> = { interfaces: ["placement", "everywhere", "consul"] };

export async function observe(
  fleet: Fleet,
  verdicts: Verdicts,
  only: Partial<ObserverOptions> = {},
): Promise<Observer> {
  let hasBegun = false;
  const observer = await Observer.start(fleet, {
    apps: [DEFAULT_APP, SERVED_APP],
    lagMs: DELAYS_MS.change,
    everyMs: ASK_EVERY_MS,
    onAnswer: (...answer) => (hasBegun ? judge(fleet, verdicts, ...answer) : undefined),
    ...only,
  });
  await observer.untilRight(WITHIN_MS);
  hasBegun = true;
  return observer;
}

function judge(fleet: Fleet, verdicts: Verdicts, subject: Subject, verdict: Verdict, askedMs: number): void {
  const question = `${subject.interface} of ${subject.app} at ${subject.host}`;
  const allowances = verdicts.allowancesAt(askedMs);
  const drainedIds = allowances.flatMap(({ drained = [] }) => drained.map(({ id }) => id));
  const wrongIds = { dead: verdict.dead, missing: verdict.missing.filter((id) => !drainedIds.includes(id)) };
  const allWrong = [...wrongIds.dead, ...wrongIds.missing];
  verdicts.note(question, allWrong.length > 0, askedMs, allWrong);
  const at = fleet.host(subject.host);
  const { gaps = [] } = verdict;
  const reasons = gaps.map(({ region, reason }) => ` (${region}: ${reason})`).join("");
  for (const kind of ["dead", "missing"] as const) {
    const unexcused = wrongIds[kind].filter((id) => {
      // A machine that has moved has a life on each of its workers.
      const lives = fleet.machines.lives(subject.app).filter(({ machine }) => machine.id === id);
      return !lives.some(({ machine, registeredMs, endedMs }) => {
        const changedMs = endedMs === Infinity ? registeredMs : endedMs;
        const wrong: WrongEndpoint = {
          at,
          through: subject.interface,
          kind,
          machine,
          changedMs,
          isAdmitted: gaps.some(({ region }) => isGapOf(region, machine.worker, at)),
        };
        return allowances.some(({ endpoints }) => endpoints?.(wrong) === true);
      });
    });
    if (unexcused.length > 0) verdicts.fail("endpoints", `${question}: ${kind} ${unexcused.join(" ")}${reasons}`);
  }
}

function isGapOf(region: string, worker: Host, asked: Host): boolean {
  return region === ALL_OTHERS ? worker.cluster !== asked.cluster : region === worker.cluster;
}
