/** Plans how the running agents switch to the restored data, and tells the operator what that means for lookups. */
import { PatinaClient } from "@patina/api/client";
import { TURN_LIMITS } from "@patina/backup";
import { API } from "@patina/contract";
import { mapLimited } from "@patina/operator";
import type { RestoreCluster, RestorePlan } from "./request.js";
import { ANSWER_WITHIN_MS, namesOf, type RunningAgent, runningNodes } from "./running-agents.js";

export async function planSwitching(
  { isAtOnce = false }: RestoreCluster,
  running: readonly RunningAgent[],
): Promise<Pick<RestorePlan, "switching">> {
  if (running.length === 0) return {};
  const older = (await mapLimited(running, async (agent) => ((await isOlderRelease(agent)) ? [agent] : []))).flat();
  const nodes = [...(await runningNodes(running))];
  const states = await mapLimited(running, async ({ api }) =>
    new PatinaClient(api, { timeoutMs: ANSWER_WITHIN_MS }).call(API.getReadiness).catch(() => undefined),
  );
  const unwritable = running.filter(
    (_, at) => states[at]?.findings?.some(({ name }) => name === "unwritable-disk") === true,
  );
  const unsettled = running.filter((_, at) => states[at]?.restore !== undefined);
  return {
    switching: {
      nodes,
      inTurns: !isAtOnce,
      ...(older.length > 0 && { older: namesOf(older) }),
      ...(unwritable.length > 0 && { unwritable: namesOf(unwritable) }),
      ...(unsettled.length > 0 && { unsettled: namesOf(unsettled) }),
    },
  };
}

async function isOlderRelease({ api }: RunningAgent): Promise<boolean> {
  return new PatinaClient(api, { timeoutMs: ANSWER_WITHIN_MS }).call(API.getPendingRestore).then(
    (answer) => answer.takes_turns !== true,
    () => true, // The earliest releases lack the route.
  );
}

/** The plan's lines about lookups and writes during the switch. */
export function switchingLines({ switching }: Pick<RestorePlan, "switching">): string[] {
  if (switching === undefined) return [];
  const { unwritable, unsettled } = switching;
  const lines = turnLines(switching);
  if (unwritable !== undefined)
    lines.push(`warning: these agents will stay down until they can write to their disks: ${unwritable}`);
  if (unsettled !== undefined)
    lines.push(`warning: lookups may fail, because these agents have not finished the previous restore: ${unsettled}`);
  return lines;
}

function turnLines({ nodes, inTurns, older }: NonNullable<RestorePlan["switching"]>): string[] {
  if (nodes.length === 1) return ["warning: lookups and writes fail while the only running agent restarts"];
  if (!inTurns) return ["warning: all agents restart at once, so lookups and writes fail until they are back"];
  const lines = ["switch them in turns: until all are back, writes are refused, and lookups return the present data"];
  const together = Math.ceil(nodes.length / TURN_LIMITS.lineLength);
  if (together > 1)
    lines.push(`warning: up to ${together} agents restart together, so lookups fail for clients that use only those`);
  if (older !== undefined)
    lines.push(`warning: lookups may fail, because these agents seem too old to wait for their turn: ${older}`);
  return lines;
}
