/** Asks a real agent of each tier for its routes and metrics, because features add both only when they start. */
import { API, type Tier } from "@patina/contract";
import { Fleet, type Host } from "@patina/testkit";

interface Metric {
  readonly name: string;
  readonly type: string;
  readonly help: string;
}

interface Offer {
  /** The names of its routes in the contract. */
  readonly routes: readonly string[];
  readonly metrics: readonly Metric[];
}

export type Offers = Readonly<Record<Tier, Offer>>;

export async function readOffers(): Promise<Offers> {
  const fleet = await Fleet.start({ hosts: { global: 1, iad: 1 }, machines: 0 });
  try {
    return { regional: await offerOf(fleet.host("iad-1")), global: await offerOf(fleet.host("global-1")) };
  } finally {
    await fleet.stop();
  }
}

export function tiersWith(offers: Offers, has: (offer: Offer) => boolean): Tier[] {
  return (["regional", "global"] as const).filter((tier) => has(offers[tier]));
}

async function offerOf(host: Host): Promise<Offer> {
  const { paths } = (await (await host.fetch(API.getDocument.path)).json()) as {
    paths: Record<string, Record<string, { operationId: string }>>;
  };
  const scraped = await (await host.fetch("/metrics")).text();
  const described = [...scraped.matchAll(/^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)$/gm)];
  return {
    routes: Object.values(paths).flatMap((methods) => Object.values(methods).map(({ operationId }) => operationId)),
    metrics: described.map(([, name = "", help = "", type = ""]) => ({ name, type, help })),
  };
}
