/**
 * Finds a worker by name, so that commands such as `patina workers drain NAME` work without `--region`. Worker names
 * are unique only within a region, so all regions are queried in parallel.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { type Fleet, isUnreachable } from "@patina/operator";
import { note } from "../../output.ts";
import { wellConnectedAgent, type OwnAgent } from "../../steps/draining.ts";

interface Flags {
  /** The region to search. By default, all regions are searched. */
  readonly region?: string;
}

/** A `catch` handler for requests in which an unknown worker or an already evicted node is expected. */
export function ignoreUnknownMember(thrown: unknown): undefined {
  if (!(thrown instanceof AppError) || thrown.code !== "member-unknown") throw thrown;
  return undefined;
}

/**
 * Returns the worker's state, its region and a client for that region. Throws `bad-request` if several regions have the
 * name. If none has it, throws `member-unknown`, or `region-unreachable` if a region could not be searched.
 *
 * The agent on the worker itself is tried last, because a host that is being drained or removed may be about to fail.
 * `prefersOwnAgent` tries it first instead. The returned `path` holds the URL parameters for further requests about
 * this worker.
 */
export async function findWorker(fleet: Fleet, worker: string, options: Flags, prefersOwnAgent?: boolean) {
  const path = { name: worker };
  const ask = async (client: PatinaClient) =>
    client.call(API.getWorker, { path, query: { apps: true } }).catch(ignoreUnknownMember);
  const answers = await askRegions(fleet, options, ask, { worker, isFirst: prefersOwnAgent });
  const matches = answers.found.filter(({ answer }) => answer !== undefined);
  if (matches.length > 1) {
    const regions = matches.map(({ region }) => region).join(" and ");
    throw new AppError("bad-request", `${regions} each have a worker ${worker}`, { hint: "Add --region." });
  }
  const [match] = matches;
  if (match !== undefined) return { ...match.answer, client: match.client, region: match.region, path };
  throw new AppError(
    answers.isAnyMissing ? "region-unreachable" : "member-unknown",
    `no region that answers has a worker ${worker}`,
    {
      hint: "`patina workers list` shows the names.",
    },
  );
}

/** Sends a request to one agent of each selected region. Unreachable regions are reported on stderr and skipped. */
export async function askRegions<T>(
  fleet: Fleet,
  { region: only }: Flags,
  ask: (client: PatinaClient) => Promise<T>,
  ownAgent?: OwnAgent,
) {
  const requests = (only === undefined ? Object.keys(fleet.regions) : [only]).map(async (region) => {
    try {
      const client = await wellConnectedAgent(fleet, region, ownAgent);
      return { region, client, answer: await ask(client) };
    } catch (thrown) {
      if (!isUnreachable(thrown)) throw thrown;
      note(`missing ${region}: ${messageOf(thrown)}`);
      return undefined;
    }
  });
  const answers = await Promise.all(requests);
  return { found: answers.filter((it) => it !== undefined), isAnyMissing: answers.includes(undefined) };
}
