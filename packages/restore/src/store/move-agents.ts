/**
 * `patina fleet move-store` moves a running fleet's backups (checkpoints) to another object store. This file makes the
 * command's requests to the agents, each of which goes through three steps:
 *
 *   check    it writes a test object (a "probe") to the new store, before the move is committed
 *   pause    it stops taking checkpoints, while the last ones are copied
 *   switch   it starts to use the new store
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import { type ObjectStore, textOfKeyRing } from "@patina/checkpoint";
import { API } from "@patina/contract";
import { mapLimited } from "@patina/operator";
import { whyNotReady } from "./move-readiness.ts";
import type { MoveStore, StoreAccess } from "./move-request.ts";
import { type RunningHost, surveyFleet } from "./survey.ts";

/** The timeout is long, because the agent contacts both stores before it responds. */
const STEP_WITHIN_MS = 60_000;

/**
 * Returns the running agents that have a store. Throws unless all of them can switch, and are using the store that is
 * being copied.
 */
export async function requireSwitchableAgents(
  { fleet, from, isForced }: MoveStore,
  source: ObjectStore,
): Promise<RunningHost[]> {
  const survey = await surveyFleet(fleet);
  const notReady = whyNotReady(survey, isForced);
  if (notReady !== undefined) throw notReady;
  const running = survey.running.filter(({ store }) => store !== undefined);
  // A different URL may still lead to the same store. To find out, the agent writes an object, and the command looks
  // for it.
  await mapLimited(
    running.filter(({ store }) => store !== from.url),
    async ({ name, api, store }) => {
      const { key } = await new PatinaClient(api, { timeoutMs: STEP_WITHIN_MS }).call(API.probeStore);
      if ((await source.head(key)) !== undefined) return;
      throw new AppError("store-differs", `${name} uses ${store}, but the fleet's directory says ${from.url}`, {
        hint: "If the agents are right, correct the directory first: `patina fleet init --checkpoints URL`, or `patina fleet set-store` for one cluster, with --checkpoint-key for their key.",
      });
    },
  );
  return running;
}

/**
 * Performs the step `check`. Each agent writes a probe with its credentials and the new store's key file. Throws
 * unless the command can read every probe back.
 */
export async function checkAccess(
  running: readonly RunningHost[],
  to: StoreAccess,
  target: ObjectStore,
): Promise<void> {
  const errors = await mapLimited(running, async (host) => {
    try {
      const { probe = "" } = await requestStep(host, "check", to);
      if ((await target.get(probe)) !== undefined) return [];
      throw new AppError("store-differs", "its write has not arrived: the URL leads to another store there");
    } catch (thrown) {
      return [{ host, error: asAppError(thrown) }];
    }
  });
  const [first] = errors.flat();
  if (first === undefined) return;
  const lines = errors.flat().map(({ host, error }) => `${host.name}: ${error.message}`);
  throw new AppError(first.error.code, `these agents cannot use ${to.url}:\n  ${lines.join("\n  ")}`, {
    hint: `${first.error.hint ?? ""} The fleet still uses its former store, and the same command goes on from here.`.trim(),
  });
}

/** Has an agent carry out one step of the move. After `check`, `probe` is the name of the object that it wrote. */
export async function requestStep(
  { api }: RunningHost,
  name: "check" | "pause" | "switch",
  { url, ring, agentCredentials: credentials }: StoreAccess,
): Promise<{ probe?: string | undefined }> {
  const body = { step: name, store: url, credentials, ...(ring === undefined ? {} : { key: textOfKeyRing(ring) }) };
  return new PatinaClient(api, { timeoutMs: STEP_WITHIN_MS }).call(API.stepStoreMove, { body });
}
