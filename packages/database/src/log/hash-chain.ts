/**
 * Computes the hash chain over the versions (transactions) that one database writes. A link pairs a version with a hash
 * (`chain`) of its bytes and of the previous hash, so a member that knows one link can check the next version. A broken
 * chain shows that the database was cloned or reset to an old copy, and that two different histories now share its id.
 */
import { ByteWriter, type Change } from "@patina/base";
import { hashOf } from "../rows/row-codec.ts";

export interface Link {
  readonly version: number;
  readonly chain: bigint;
}

/** The link before a database's first version. */
export const FIRST_LINK: Link = { version: 0, chain: 0n };

const writer = new ByteWriter(4096);

/** The link of the change that follows `before`. Its hash is never 0, which stands for "no link" on disk. */
export function nextLink(before: Link, { version, hlc, body }: Pick<Change, "version" | "hlc" | "body">): Link {
  const chain = hashOf(writer.reset().u64(before.chain).varint(version).u64(hlc).raw(body).view());
  return { version, chain: chain === 0n ? 1n : chain };
}
