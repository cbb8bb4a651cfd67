/** Asks an agent's DNS for an app's addresses. One answer has only some of them, so it collects several. */
import { NODATA, NOTFOUND, Resolver } from "node:dns/promises";
import { DNS_DOMAIN } from "../fleet/host.ts";
import type { Ask, Question } from "./probe.ts";

/** Each machine is the first one of an answer in turn, so any two full turns have all of them. */
const TURNS = 2;
/** How often one collection may begin again with its full number of queries. */
const RESTARTS_MAX = 3;
/** Of one answer. */
const RECORDS_MAX = 16;

/** `APP.all.DOMAIN`. */
export function askDns(question: Question): Ask {
  return askFor(`${question.app}.all`, question, false);
}

/** `APP.DOMAIN`, which proxies use. */
export function askDnsForNearest(question: Question): Ask {
  return askFor(question.app, question, true);
}

function askFor(name: string, question: Question, isOfOneRegion: boolean): Ask {
  const query = async () =>
    recordsOf(question, async (resolver) => resolver.resolve4(`${name}.${DNS_DOMAIN}`, { ttl: true }));
  let cachedMs = 0;
  return async (running) => {
    const seen = new Set<string>();
    let [expected, listed, restarts] = [running, "", 0];
    for (let queries = 0; queries <= TURNS * running.length; queries++) {
      const records = await query();
      // Its client has nothing, whatever others were told.
      if (records === undefined || records.length === 0)
        return { endpoints: [], isAbsent: records === undefined, cachedMs };
      cachedMs = Math.max(...records.map(({ ttl }) => ttl)) * 1000;
      const answered = running.filter(({ ip }) => records.some(({ address }) => address === ip));
      const inReply = [...new Set(answered.map(({ worker }) => worker.cluster))];
      const regions = isOfOneRegion ? inReply.slice(0, 1) : inReply.toSorted();
      // A region that leaves or joins the answers during a collection would seem to lack some of its machines.
      if (regions.join() !== listed) {
        listed = regions.join();
        seen.clear();
        if (restarts++ <= RESTARTS_MAX) queries = 0;
        if (isOfOneRegion) expected = running.filter(({ worker }) => regions.includes(worker.cluster));
      }
      for (const { address } of records) seen.add(address);
      if (expected.every(({ ip }) => seen.has(ip))) break;
    }
    const traffic = { parts: new Map([...seen].map((ip) => [ip, 1])), hasNoWeights: true };
    return { endpoints: [...seen], cachedMs, isOfOneRegion, omitsLost: true, ...(isOfOneRegion && { traffic }) };
  };
}

/** The SRV records of `APP.DOMAIN`, which HAProxy uses. */
export function askSrv(question: Question): Ask {
  return async () => {
    const found = await recordsOf(question, async (resolver) => {
      const records = await resolver.resolveSrv(`${question.app}.${DNS_DOMAIN}`);
      return Promise.all(
        records.map(async ({ name, weight }) => [(await resolver.resolve4(name))[0] ?? name, weight] as const),
      );
    });
    const parts = new Map(found);
    const form = { isOfOneRegion: true, omitsLost: true, isCut: parts.size === RECORDS_MAX };
    return { endpoints: [...parts.keys()], isAbsent: found === undefined, traffic: { parts }, ...form };
  };
}

/** Undefined for a name that does not exist. */
async function recordsOf<T>(
  { host, answerWithinMs }: Question,
  ask: (resolver: Resolver) => Promise<T[]>,
): Promise<T[] | undefined> {
  const resolver = new Resolver({ timeout: answerWithinMs, tries: 1 }); // A new one has no cached answer.
  resolver.setServers([host.dns]);
  return ask(resolver).catch((thrown: unknown) => {
    const { code } = thrown as NodeJS.ErrnoException;
    if (code !== NODATA && code !== NOTFOUND) throw thrown;
    return code === NODATA ? [] : undefined;
  });
}
