/** Polls the workers' agents, and records how each of them goes through a rollback. */
import { setTimeout as delay } from "node:timers/promises";
import type { Host, Readiness } from "@patina/testkit";
import { sharedMs } from "../single-faults/host/order.ts";
import type { Sample } from "./trouble-judge.ts";
import { WITNESS_APP } from "./troubles.ts";

const POLL_MS = 400;
const RESPONSE_WITHIN_MS = 5000;

export class AgentWatch {
  readonly samples: Sample[] = [];
  readonly #loops: Promise<void>[];
  #isStopped = false;

  /** With `asksWitness`, the samples also say whether the agent lists the troubled worker's machine as passing. */
  constructor(hosts: readonly Host[], asksWitness: boolean) {
    this.#loops = hosts.map(async (host) => {
      while (!this.#isStopped) {
        this.samples.push(await sample(host, asksWitness));
        await delay(POLL_MS);
      }
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }
}

async function sample(host: Host, asksWitness: boolean): Promise<Sample> {
  const asked = { host: host.name, atMs: sharedMs(), exits: host.failures.length };
  if (!host.isRunning) return asked;
  try {
    const options = { accept: [503], timeoutMs: RESPONSE_WITHIN_MS };
    const readiness = await host.client.request<Readiness>("/readyz", options);
    return { ...asked, readiness, ...(asksWitness && { listsWitness: await listsWitness(host) }) };
  } catch {
    return asked; // The agent is starting or exiting.
  }
}

async function listsWitness({ client }: Host): Promise<boolean> {
  const { endpoints = [] } = await client.request<{ endpoints?: { health: string }[] }>(
    `/v1/apps/${WITNESS_APP}/endpoints`,
    { accept: [404, 503], timeoutMs: RESPONSE_WITHIN_MS },
  );
  return endpoints.some(({ health }) => health === "passing");
}
