/**
 * A worker's DNS under load and on slow disks, and what it costs the rest of the agent: beside an earlier release, a client agent of
 * Consul, and CoreDNS. Each has 2,000 apps of ten machines, of which 200 are asked for. "HTTP" is `/endpoints`, or Consul's health API.
 */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { isInstalled } from "@patina/base/testing";
import { seconds } from "@patina/testkit";
import { CONSUL } from "../../peers/consul.ts";
import { COREDNS } from "../../peers/coredns.ts";
import { type Figure, unmeasured } from "../../report.ts";
import type { SuiteOptions } from "../suite.ts";
import { CASES } from "./cases.ts";
import { figuresOf, type Sample } from "./figures.ts";
import { Subjects } from "./subjects.ts";

const MEMORY = "memory";
/** The suite reports what it has after this time, so that a run fits into eleven minutes. */
const RUN_MAX_MS = 645_000;

export const DNS_CASE_NAMES = [MEMORY, ...CASES.map(({ name }) => name)];

export async function dnsSuite(options: SuiteOptions): Promise<Figure[]> {
  const { only = DNS_CASE_NAMES } = options;
  const [subjects, figures] = [new Subjects(options), [] as Figure[]];
  const deadlineMs = performance.now() + RUN_MAX_MS;
  try {
    if (only.includes(MEMORY)) figures.push(...(await collect({ name: MEMORY }, subjects.idleMemory(), deadlineMs)));
    for (const it of CASES.filter(({ name }) => only.includes(name))) {
      if (it.needs === undefined || isInstalled(it.needs))
        figures.push(...(await collect(it, subjects.measure(it), deadlineMs)));
      else figures.push(unmeasured(`${it.name} not measured: ${it.needs} is absent`));
    }
  } finally {
    await subjects.stop();
  }
  const missing = [CONSUL, COREDNS].filter((program) => !isInstalled(program));
  return [...figures, ...missing.map((program) => unmeasured(`not measured: ${program} is absent`))];
}

/** A case that fails or runs out of time says so in a row, and the run keeps its other figures. */
async function collect(
  { name, p99MsMax }: { readonly name: string; readonly p99MsMax?: number },
  rounds: AsyncIterable<Sample>,
  deadlineMs: number,
): Promise<Figure[]> {
  const [samples, beganMs] = [[] as Sample[], performance.now()];
  const late = new Error(`out of time; run it with --only ${name}`);
  const run = async (): Promise<void> => {
    for await (const sample of rounds) {
      if (performance.now() > deadlineMs) throw late;
      samples.push(sample);
    }
  };
  try {
    if (beganMs >= deadlineMs) throw late;
    await Promise.race([run(), delay(deadlineMs - beganMs, late, { ref: false }).then((it) => Promise.reject(it))]);
    return figuresOf(samples, p99MsMax);
  } catch (thrown) {
    return [...figuresOf(samples, p99MsMax), unmeasured(`${name} is INCOMPLETE: ${messageOf(thrown)}`)];
  } finally {
    process.stderr.write(`${name} took ${seconds(performance.now() - beganMs)}\n`);
  }
}
