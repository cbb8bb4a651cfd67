/**
 * Defines, builds and parses manifests. A manifest is the JSON object that describes one checkpoint, with everything
 * that is needed to restore it and to verify the result. It is written after the checkpoint's data and never
 * overwritten, so a checkpoint exists if and only if its manifest does. Its id contains the hash of its content, so any
 * change is detected.
 */
import { AppError, type Holdings, messageOf, type OriginId, Ranges, VERSION_MAX } from "@patina/base";
import { z } from "zod";
import { CHUNK_BYTES_MAX, STORED_BYTES_MAX } from "../limits.ts";
import type { ObjectStore } from "../object-store.ts";
import { canonicalBytes, canonicalJson, type Json, sha256Hex } from "./canonical-json.ts";
import { damaged, damageError } from "./damage.ts";
import { formatHoldings } from "./holdings-text.ts";
import { chunkKey, type Level, LEVELS, manifestIdFor, manifestKey } from "./keys.ts";

/** The newest `minReader` that this release understands. */
const READER_VERSION = 2;
/** The first reader version that understands a chunk's `copy` field. */
const READER_OF_COPIES = 2;

const count = z.number().int().nonnegative();
const sha256 = z.string().regex(/^[0-9a-f]{64}$/);
const hex = z.string().regex(/^([0-9a-f]{2})+$/);
/** The id of a database that writes to the cluster. */
const origin = z.string().regex(/^[0-9a-f]{48}$/);
/** A list of numbers and ranges, such as `1-4,7`. It may be empty. */
const spans = z.string().refine((text) => Ranges.isText(text, VERSION_MAX), "Invalid list of versions");

export const holdingsSchema = z.record(origin, spans);

const chunk = z.object({
  /** SHA-256 of the uncompressed bytes, which also names the chunk. */
  id: sha256,
  bytes: count.max(CHUNK_BYTES_MAX),
  /** The size in the store, after compression. */
  stored: count.max(STORED_BYTES_MAX),
  codec: z.enum(["brotli", "none"]),
  /**
   * The suffix of the chunk's key, which distinguishes objects with the same content. Omitted if the key has no suffix.
   */
  copy: count.positive().optional(),
});

const contentSchema = z
  .object({ bytes: count, sha256, chunks: z.array(chunk).max(1_000_000) })
  .refine(({ bytes, chunks }) => chunks.reduce((sum, { bytes: part }) => sum + part, 0) === bytes, {
    message: "the chunks do not add up to the full size",
  });

const manifestSchema = z.object({
  fmt: z.literal(1),
  /**
   * The oldest reader version that can restore the checkpoint. It is raised for changes that a reader must not ignore.
   */
  minReader: count,
  cluster: z.string(),
  /** Increases each time the cluster is restored. */
  generation: count,
  id: z.string(),
  /** A base is a full image of the database. The other levels are deltas, of which `d0` has the shortest interval. */
  level: z.enum(LEVELS),
  /** The checkpoint that a delta applies to; null for a base. */
  parent: z.string().nullable(),
  takenAtMs: count,
  /**
   * The agent that took the checkpoint. `authority` is the fingerprint of the CA that issued its certificate. Agents
   * without TLS and earlier releases omit it.
   */
  by: z.object({ node: z.string(), origin, authority: z.string().optional() }),
  /** The release of Patina that took it. */
  app: z.string(),
  schema: z.object({ hash: z.string(), sql: z.string() }),
  /**
   * The version vector: for each origin (writer), the numbered transactions that the checkpoint contains, such as
   * `1-4,7`.
   */
  holdings: holdingsSchema,
  /** The latest timestamp in the data. It is a decimal string, because it does not fit in a JSON number. */
  hlc: z.string().regex(/^\d{1,20}$/),
  /** The digest of all replicated rows. Members that have applied the same transactions have the same digest. */
  digest: hex,
  /** The digest and row count of each table. Rows are counted only for bases. */
  tables: z.record(z.string(), z.object({ rows: count.nullable(), digest: hex })),
  /**
   * Set if the agent hashed every row of this base, and confirmed the digest. Earlier releases leave that check to each
   * reader.
   */
  scrubbed: z.literal(true).optional(),
  /** Set if a user asked for this base, so that pruning keeps it longer. */
  manual: z.literal(true).optional(),
  /** The size, hash and chunks of the image or the delta. */
  content: contentSchema,
});

export type Manifest = z.infer<typeof manifestSchema>;
export type ContentDescription = Manifest["content"];
export type ChunkDescription = ContentDescription["chunks"][number];

/** Facts about the data, supplied by the member that takes the checkpoint. */
export interface CheckpointFacts {
  readonly level: Level;
  readonly parent: string | null;
  readonly generation: number;
  readonly takenAtMs: number;
  readonly by: { readonly node: string; readonly origin: OriginId; readonly authority?: string | undefined };
  readonly app: string;
  readonly schema: { readonly hash: string; readonly sql: string };
  readonly holdings: Holdings;
  readonly hlc: bigint;
  readonly digest: string;
  readonly isScrubbed?: boolean;
  readonly isManual?: boolean;
  readonly tables: Readonly<Record<string, { readonly rows: number | null; readonly digest: string }>>;
}

/** Throws `bad-request` for facts that a manifest cannot record. */
export function buildManifest(cluster: string, facts: CheckpointFacts, described: ContentDescription): Manifest {
  const fields = {
    fmt: 1,
    minReader: described.chunks.some(({ copy }) => copy !== undefined) ? READER_OF_COPIES : 1,
    cluster,
    generation: facts.generation,
    level: facts.level,
    parent: facts.parent,
    takenAtMs: facts.takenAtMs,
    by: {
      node: facts.by.node,
      origin: facts.by.origin,
      ...(facts.by.authority === undefined ? {} : { authority: facts.by.authority }),
    },
    app: facts.app,
    schema: { hash: facts.schema.hash, sql: facts.schema.sql },
    holdings: formatHoldings(facts.holdings),
    hlc: facts.hlc.toString(),
    digest: facts.digest,
    tables: facts.tables,
    ...(facts.isScrubbed === true && { scrubbed: true }),
    ...(facts.isManual === true && { manual: true }),
    content: described,
  };
  const parsed = manifestSchema.omit({ id: true }).safeParse(fields);
  if (parsed.success) return { ...parsed.data, id: idOf(parsed.data, facts) };
  throw new AppError("bad-request", `invalid checkpoint metadata: ${z.prettifyError(parsed.error)}`);
}

export function manifestBytes(manifest: Manifest): Uint8Array {
  return canonicalBytes(manifest);
}

/**
 * Throws `checkpoint-damaged` if the content does not match the id, and `checkpoint-unknown` if only a newer release
 * can read it.
 */
export function parseManifest(cluster: string, id: string, bytes: Uint8Array): Manifest {
  const key = manifestKey(cluster, id);
  const content = verifiedContent(key, id, bytes);
  const { minReader } = content;
  if (typeof minReader === "number" && minReader > READER_VERSION) {
    const message = `${key} needs a reader of format ${minReader}; this one reads ${READER_VERSION}`;
    throw new AppError("checkpoint-unknown", message, { hint: "Restore with a newer release of Patina." });
  }
  const parsed = manifestSchema.safeParse(content);
  if (!parsed.success) throw damageError(damaged(key, "a manifest", z.prettifyError(parsed.error)));
  if (parsed.data.cluster !== cluster) throw damageError(damaged(key, `cluster ${cluster}`, parsed.data.cluster));
  return parsed.data;
}

export function chunkKeyOf(
  objects: Pick<ObjectStore, "contentName">,
  cluster: string,
  chunk: ChunkDescription,
): string {
  return chunkKey(cluster, objects.contentName(chunk.id), chunk.copy);
}

/** Parses the JSON of a manifest, and throws unless its hash matches `id`. */
function verifiedContent(key: string, id: string, bytes: Uint8Array): Readonly<Record<string, Json>> {
  const content = parseObject(key, bytes);
  const { id: statedId, ...rest } = content;
  if (statedId !== id) throw damageError(damaged(key, `id ${id}`, `id ${JSON.stringify(statedId)}`));
  const { takenAtMs, generation, level } = rest;
  // These fields are not validated yet. If one is damaged, the computed id simply fails to match.
  const computed = idOf(rest, {
    takenAtMs: typeof takenAtMs === "number" ? takenAtMs : Number.NaN,
    generation: typeof generation === "number" ? generation : Number.NaN,
    level: typeof level === "string" ? level : "no-level",
  });
  if (computed !== id) throw damageError(damaged(key, `content ${id}`, `content ${computed}`));
  // The hash covers the parsed content. This check covers the bytes, so that every flipped bit is detected.
  const isCanonical = Buffer.from(canonicalJson(content), "utf8").equals(bytes);
  if (!isCanonical) throw damageError(damaged(key, "canonical JSON", "other bytes of the same meaning"));
  return content;
}

function parseObject(key: string, bytes: Uint8Array): Readonly<Record<string, Json>> {
  try {
    const content = z.record(z.string(), z.json()).parse(JSON.parse(Buffer.from(bytes).toString("utf8")));
    // Called only as a check: it throws for values that have no canonical form.
    canonicalJson(content);
    return content;
  } catch (error) {
    throw damageError(damaged(key, "canonical JSON", `${bytes.length} bytes: ${messageOf(error)}`));
  }
}

function idOf(content: Json, facts: { takenAtMs: number; generation: number; level: string }): string {
  return manifestIdFor(facts, sha256Hex(canonicalJson(content)));
}
