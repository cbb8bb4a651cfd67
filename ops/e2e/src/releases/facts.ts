/** Where the recordings of released fleets are, and what the recorder has noted about each. */
import { join } from "node:path";
import type { HistoryChange } from "@patina/endpoints";

/**
 * `name` is a release's commit. For a special state, a hyphen and the state's name follow. The code that made the older
 * recordings and the special states is in this directory's history.
 */
export function archiveOf(name: string): string {
  return join(import.meta.dirname, "recorded", `${name}.tar.xz`);
}

/** The answers of the release's own agents. A field is missing if the release did not store such data yet. */
export interface Facts {
  /** By cluster and query. */
  readonly rows: Readonly<Record<string, Readonly<Record<string, readonly unknown[]>>>>;
  /** The latest checkpoint of `iad`. */
  readonly checkpoint: string;
  /** Of the app `shop`, at `iad-1`. */
  readonly history?: readonly HistoryChange[];
  /** By host, the note of the machine `moved`. */
  readonly moveNotes?: Readonly<Record<string, object>>;
  /** Both may operate `iad`. A directory of the same name has a certificate that may read it. */
  readonly tokens?: { readonly kept: string; readonly lost: string };
  readonly revokedToken?: string;
  readonly revocations?: readonly object[];
  /** `iad-1` is a signer. `iad-2` has enrolled there with this token, and is drained. */
  readonly joinToken?: string;
  /** The machines of `web`, which run in `fra`, and which `iad-1` has looked up. */
  readonly followed?: readonly string[];
  readonly events?: readonly object[];
  readonly localApps?: readonly string[];
}
