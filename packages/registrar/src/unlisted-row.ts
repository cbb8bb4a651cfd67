/** A row whose file or container has not been readable since the start. Its checks are unknown, so a connection to its port stands in. */
import { readService } from "@patina/consul-protocol";
import { hasFailingTag } from "@patina/endpoints";
import type { Found } from "./listing.js";

/** Undefined for a row that no source can have written. */
export function serviceOfRow(
  id: string,
  row: Readonly<Record<string, unknown>>,
  workerHost: string,
): Found | undefined {
  const json = (cell: unknown): unknown => (typeof cell === "string" && cell !== "" ? JSON.parse(cell) : undefined);
  try {
    const { app: name, address, tags, meta, state } = row;
    const check = typeof address === "string" && /:\d+$/.test(address) ? { tcp: true } : undefined;
    const { service } = readService({ id, name, address, tags: json(tags), meta: json(meta), check }, "patina");
    const host = service.host === workerHost ? "" : service.host; // It follows the worker.
    return {
      ...service,
      host,
      state: state === "started" ? state : "stopped",
      isFailing: hasFailingTag(row) || undefined,
      isUnreachable: address === "",
    };
  } catch {
    return undefined; // Somebody has changed it by hand, and it is deleted like any other stray row.
  }
}
