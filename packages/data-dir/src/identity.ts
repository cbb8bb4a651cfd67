/**
 * Reads `node.json` in an agent's data directory, and derives the identity for a new start. The node id is permanent,
 * and the start number lets other members tell a restarted agent from its previous process.
 */
import { AppError, isNodeId, type NodeId } from "@patina/base";
import { newNodeId } from "@patina/system";
import { readText, tryParseJson } from "./text-files.ts";

export interface Identity {
  readonly nodeId: NodeId;
  /**
   * The start number, which is greater than at any earlier start. It is at least the current time, so it normally
   * increases even if the previous number could not be saved.
   */
  readonly boot: number;
}

/** A node without the file adopts its certificate's id, or gets a random one. The caller must save the result. */
export function nextIdentity(path: string, wallMs: number, certificateNodeId: NodeId | undefined): Identity {
  const storedIdentity = readIdentity(path);
  if (storedIdentity !== undefined && certificateNodeId !== undefined && storedIdentity.nodeId !== certificateNodeId) {
    throw new AppError(
      "config-invalid",
      `the certificate is for node ${certificateNodeId}, and ${path} is node ${storedIdentity.nodeId}`,
      {
        hint: "Give the certificate's node its own directory. Only if this one is from the same fleet, issue a certificate for it: `patina tls issue --node-dir DIR --ca DIR --out DIR`.",
      },
    );
  }
  return {
    nodeId: storedIdentity?.nodeId ?? certificateNodeId ?? newNodeId(),
    boot: Math.max((storedIdentity?.boot ?? 0) + 1, Math.floor(wallMs)),
  };
}

export function readIdentity(path: string): Identity | undefined {
  const text = readText(path);
  if (text === undefined) return undefined;
  const { nodeId, boot } = (tryParseJson(text) ?? {}) as Partial<Identity>;
  if (typeof nodeId === "string" && isNodeId(nodeId) && Number.isSafeInteger(boot)) return { nodeId, boot: boot ?? 0 };
  throw new AppError("store-failed", `${path} is not a node identity`, {
    hint: "Restore the file from a copy, or move the whole data directory away to start as a new node.",
  });
}
