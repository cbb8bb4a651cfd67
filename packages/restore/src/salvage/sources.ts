/**
 * Lists and reads salvage files for `patina salvage`. An agent writes such a file when a restore reverts some of its
 * rows, with one row per line as JSON. A file is either read from the workstation's disk, or downloaded from the agent
 * that has it.
 */
import { createReadStream } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { deadlineSignal, errorOf, linesOf, type SalvageFile, type UnsavedRows } from "@patina/api";
import { authorizedFetch, PatinaClient } from "@patina/api/client";
import { AppError, asAppError, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { type FleetAgent, isUnreachable, mapLimited } from "@patina/operator";
import type { SalvagedRow } from "@patina/database";
import { monotonicMs, openText } from "@patina/system";
import { z } from "zod";

export interface HeldFile extends SalvageFile {
  readonly agent: FleetAgent;
}

/** A path on this host, or an agent's file. */
export type Source = string | HeldFile;

interface Waiting {
  /** Called once for each agent that keeps the caller waiting. */
  readonly onWaiting?: (agent: FleetAgent) => void;
  readonly withinMs?: number;
}

/** The longest accepted line. JSON can need six bytes for each byte of a row. */
const LINE_BYTES_MAX = 8 << 20;
/** Listing can be slow, because the agent has to read each new file once to compute its id. */
const LIST_WITHIN_MS = 30_000;
const READ_WITHIN_MS = 3_600_000;
/** How long the commands wait for the agents to save the rows of a recent restore. */
const SAVED_WITHIN_MS = 300_000;
const POLL_EVERY_MS = 250;
/** A shorter wait is not worth a message. */
const QUIET_POLLS = 8;
const HINT = "Give salvage files as agents wrote them, or give --region and no file.";

const salvagedRow = z.object({
  table: z.string(),
  values: z.record(z.string(), z.unknown()),
  deleted: z.boolean().optional(),
  origin: z.string(),
  version: z.number().optional(),
  epoch: z.number().optional(),
  at: z.string().refine((text) => Date.parse(text) >= 0),
});

/**
 * Lists the agents' files, once they have written them. In the result, `silent` has a message for each agent whose
 * files may be incomplete. Throws if an agent rejects the credential.
 */
export async function listAgentSalvageFiles(
  agents: readonly FleetAgent[],
  { onWaiting, withinMs = SAVED_WITHIN_MS }: Waiting = {},
): Promise<{ files: HeldFile[]; silent: string[] }> {
  const silent: string[] = [];
  const deadlineMs = monotonicMs() + withinMs;
  const lists = await mapLimited(agents, async (agent) => {
    try {
      const client = new PatinaClient(agent.api, { timeoutMs: LIST_WITHIN_MS });
      const unsaved = await untilSaved(client, deadlineMs, () => onWaiting?.(agent));
      for (const { rollback, failure } of unsaved) {
        const rows = `the rows of rollback ${rollback}`;
        silent.push(
          failure === undefined
            ? `${agent.name} is still saving ${rows} after ${withinMs / 1000} s, so its files are left out. Run the command again later`
            : `${agent.name} cannot save ${rows}: ${failure}. \`patina status\` has the remedy`,
        );
      }
      if (unsaved.some(isInProgress)) return [];
      const { files } = await client.call(API.listSalvage);
      return files.map((file) => ({ ...file, agent }));
    } catch (thrown) {
      if (!isUnreachable(thrown)) throw thrown;
      silent.push(`${agent.name} does not answer, and may have salvage files`);
      return [];
    }
  });
  return { files: lists.flat(), silent };
}

function isInProgress({ failure }: UnsavedRows): boolean {
  return failure === undefined;
}

/** Returns what is still unsaved at the end of the wait. An agent of 0.7.0 saves its rows before it starts. */
async function untilSaved(client: PatinaClient, deadlineMs: number, onWaiting: () => void): Promise<UnsavedRows[]> {
  for (let polls = 0; ; polls++) {
    const { unsaved = [] } = (await client.callIfRouteExists(API.listUnsavedRows)) ?? {};
    if (!unsaved.some(isInProgress) || monotonicMs() >= deadlineMs) return [...unsaved];
    if (polls === QUIET_POLLS) onWaiting();
    await delay(POLL_EVERY_MS);
  }
}

export async function dismissFile({ agent, id }: HeldFile): Promise<void> {
  await new PatinaClient(agent.api).call(API.dismissSalvage, { path: { id } });
}

/** Yields a file's rows. Throws `bad-request`, with the file and line number, for a line that is not a saved row. */
export async function* rowsOf(source: Source): AsyncGenerator<SalvagedRow> {
  const name = typeof source === "string" ? source : `${source.agent.name}:${source.path}`;
  let line = 0;
  for await (const text of textLines(source, name)) {
    line++;
    if (text.trim() !== "") yield parseLine(text, `${name}:${line}`);
  }
}

async function* textLines(source: Source, name: string): AsyncGenerator<string> {
  const utf8 = new TextDecoder("utf-8", { fatal: true });
  try {
    const { chunks } = await openText(typeof source === "string" ? createReadStream(source) : download(source));
    for await (const lines of linesOf(chunks, LINE_BYTES_MAX)) yield* lines.map(({ bytes }) => utf8.decode(bytes));
  } catch (cause) {
    const code = typeof source === "string" ? "bad-request" : asAppError(cause, "agent-unreachable").code;
    const hint = typeof source === "string" ? HINT : "Nothing was changed. Run the command again.";
    throw new AppError(code, `cannot read ${name}: ${messageOf(cause)}`, { cause, hint });
  }
}

async function* download({ agent, id, bytes }: HeldFile): AsyncGenerator<Uint8Array> {
  const response = await authorizedFetch(`${new PatinaClient(agent.api).url}/v1/salvage/${id}`, {
    signal: deadlineSignal(READ_WITHIN_MS),
  });
  if (!response.ok) throw errorOf(await response.json(), `it answered ${response.status}`);
  let receivedBytes = 0;
  for await (const chunk of response.body as AsyncIterable<Uint8Array>) {
    receivedBytes += chunk.length;
    yield chunk;
  }
  if (receivedBytes !== bytes) throw new Error(`got ${receivedBytes} of its ${bytes} bytes`);
}

function parseLine(text: string, where: string): SalvagedRow {
  try {
    const row: unknown = JSON.parse(text);
    if (salvagedRow.safeParse(row).success) return row as SalvagedRow;
    throw new Error("not a salvaged row");
  } catch (cause) {
    throw new AppError("bad-request", `${where}: ${messageOf(cause)}`, { cause, hint: HINT });
  }
}
