/** What a host sends to enrol. It signs this with its new key, and so proves that it has the key. */
import { createHash, type KeyObject } from "node:crypto";
import { AppError, type NodeId } from "@patina/base";
import { z } from "zod";
import { canonicalHost, MACHINE_NAME } from "./host-names.js";
import { readWithKey, signWithKey } from "./self-signed.js";

const TYPE = "patina-enrol";

const claims = z.object({
  token: z.string(),
  name: z.string().regex(MACHINE_NAME),
  address: z.string().refine((address) => canonicalHost(address) === address),
});

export interface Application extends z.infer<typeof claims> {
  readonly publicKey: KeyObject;
  readonly node: NodeId;
}

/** An enrolled host's node follows from its key. So no host can ask for another's node, and signers need no records. */
export function nodeOfKey(publicKey: KeyObject): NodeId {
  const der = publicKey.export({ format: "der", type: "spki" });
  return createHash("sha256").update(der).digest("hex").slice(0, 32);
}

/** `key` is the host's private key as PEM. */
export async function signApplication(wanted: z.infer<typeof claims>, key: string): Promise<string> {
  return signWithKey(TYPE, wanted, key);
}

/** Throws `bad-request`. */
export async function readApplication(text: string): Promise<Application> {
  const read = await readWithKey(TYPE, claims, text);
  if (read !== undefined) return { ...read.claims, publicKey: read.publicKey, node: nodeOfKey(read.publicKey) };
  throw new AppError("bad-request", "the body is not a host's signed application with a name and an address", {
    hint: "Enrol with `patina join URL --token TOKEN`.",
  });
}
