/** Reads and writes single rows of `machines`, with the version tags that conditional writes need. */
import { errorOf } from "@patina/api";
import { AppError, messageOf } from "@patina/base";
import type { Committed } from "../history.ts";
import { type Agent, ANSWER_WITHIN_MS } from "../agents.ts";
import type { Row } from "./client.ts";

export interface Found {
  readonly row: Row;
  readonly etag: string;
}

export interface Condition {
  readonly "if-match"?: string;
  readonly "if-none-match"?: "*";
}

/** Undefined if the agent has no such row. */
export async function readRow(agent: Agent, id: string): Promise<Found | undefined> {
  const response = await request(agent, `?id=${encodeURIComponent(id)}`, {});
  if (response.status === 404) return undefined;
  return { row: (await documentOf(response)) as Row, etag: response.headers.get("etag") ?? "" };
}

export async function putRow(agent: Agent, row: Row, condition: Condition = {}): Promise<Committed> {
  return write(agent, "PUT", row, condition);
}

export async function deleteRow(agent: Agent, id: string): Promise<Committed> {
  return write(agent, "DELETE", { id }, {});
}

async function write(agent: Agent, method: "PUT" | "DELETE", body: object, condition: Condition): Promise<Committed> {
  const headers = { "content-type": "application/json", ...condition };
  const response = await request(agent, "", { method, headers, body: JSON.stringify(body) });
  const { actor_id: origin, version } = (await documentOf(response)) as { actor_id: string; version: number | null };
  return { origin, version };
}

async function request(agent: Agent, query: string, init: RequestInit): Promise<Response> {
  const path = `/v1/tables/machines/rows${query}`;
  return agent.host.fetch(path, { ...init, signal: AbortSignal.timeout(ANSWER_WITHIN_MS) }).catch(unreachable);
}

async function documentOf(response: Response): Promise<unknown> {
  const document: unknown = await response.json().catch(unreachable);
  if (response.ok) return document;
  throw errorOf(document, `the agent answered ${response.status}`);
}

function unreachable(cause: unknown): never {
  throw new AppError("agent-unreachable", messageOf(cause), { cause });
}
