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

  /** `doomed` is not polled. Instead, the samples say whether each agent lists that worker's machine as passing. */
  constructor(hosts: readonly Host[], doomed: Host | undefined) {
    this.#loops = hosts.map(async (host) => {
      while (!this.#isStopped && host !== doomed) {
        this.samples.push(await sample(host, doomed !== undefined));
        await delay(POLL_MS);
      }
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }
}

/** The generation is asked for first, so that a switch between the two requests cannot look settled. */
export async function sample(host: Host, asksWitness: boolean): Promise<Sample> {
  const options = { timeoutMs: RESPONSE_WITHIN_MS };
  const asked = { host: host.name, sentMs: sharedMs() };
  try {
    const { cluster } = await host.client.request<{ cluster: { generation: number } }>("/v1/digest", options);
    const readiness = await host.client.request<Readiness>("/readyz", { ...options, accept: [503] });
    const witness = asksWitness && { listsWitness: await listsWitness(host) };
    return { ...asked, atMs: sharedMs(), readiness, hasSwitched: cluster.generation > 1, ...witness };
  } catch {
    return { ...asked, atMs: sharedMs() };
  }
}

async function listsWitness({ client }: Host): Promise<boolean> {
  const { endpoints = [] } = await client.request<{ endpoints?: { health: string }[] }>(
    `/v1/apps/${WITNESS_APP}/endpoints`,
    { accept: [404, 503], timeoutMs: RESPONSE_WITHIN_MS },
  );
  return endpoints.some(({ health }) => health === "passing");
}
