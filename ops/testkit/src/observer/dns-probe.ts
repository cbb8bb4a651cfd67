/** Asks a router's DNS for an app's addresses in all regions. One answer has only some of them, so it collects several. */
import { NODATA, NOTFOUND, Resolver } from "node:dns/promises";
import { DNS_DOMAIN } from "../fleet/host.js";
import type { Ask, Question } from "./probe.js";

/** Each machine is the first one of an answer in turn, so any two full turns have all of them. */
const TURNS = 2;

export function askDns({ host, app, answerWithinMs }: Question): Ask {
  const query = async (): Promise<readonly { address: string; ttl: number }[]> => {
    const resolver = new Resolver({ timeout: answerWithinMs, tries: 1 }); // A new one has no cached answer.
    resolver.setServers([host.dns]);
    return resolver.resolve4(`${app}.all.${DNS_DOMAIN}`, { ttl: true }).catch((thrown: unknown) => {
      const { code } = thrown as NodeJS.ErrnoException;
      if (code === NODATA || code === NOTFOUND) return [];
      throw thrown;
    });
  };
  let cachedMs = 0;
  return async (expected) => {
    const seen = new Set<string>();
    for (let queries = 0; queries <= TURNS * expected.length; queries++) {
      const records = await query();
      if (records.length === 0) return { endpoints: [], cachedMs }; // Its client has nothing, whatever others were told.
      cachedMs = Math.max(...records.map(({ ttl }) => ttl)) * 1000;
      for (const { address } of records) seen.add(address);
      if (expected.every((address) => seen.has(address))) break;
    }
    return { endpoints: [...seen], cachedMs };
  };
}
