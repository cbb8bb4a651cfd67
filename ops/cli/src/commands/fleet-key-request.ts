/** Reads or generates the key that signs or encrypts a fleet's checkpoints. A `KeyRing` is a key file's content. */
import { type KeyRing, newKeyRing, readKeyRing } from "@patina/checkpoint";
import { newBytes } from "@patina/system";

/** The key that the operator asked for on the command line. */
export type KeyRequest =
  | { readonly kind: "none" }
  | { readonly kind: "file"; readonly path: string }
  | { readonly kind: "generate"; readonly mode: "encrypted" | "signed" };

/** Returns the requested key. Instead of generating another, it reuses `existing` if that has the requested mode. */
export async function obtainKey(request: KeyRequest, existing?: KeyRing): Promise<KeyRing | undefined> {
  if (request.kind === "none") return undefined;
  if (request.kind === "file") return readKeyRing(request.path);
  return existing?.mode === request.mode ? existing : newKeyRing(request.mode, newBytes);
}

/**
 * Whether two rings are versions of one key file, or both absent. `names` is a random secret that is generated with the
 * file and survives key rotations, so it identifies the file.
 */
export function isSameKey(a: KeyRing | undefined, b: KeyRing | undefined): boolean {
  return a?.names === b?.names;
}
