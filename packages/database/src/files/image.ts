/**
 * Creates images, the database files in full checkpoints, and describes them for their manifests. An image is a
 * consistent copy of the database at one moment, even if the agent keeps writing during the copy. The node's identity
 * is removed, so that any node can start from the image. The record of which transactions it contains is kept, so that
 * the node only has to fetch later ones.
 */
import { AppError } from "@patina/base";
import { Database } from "@patina/sqlite";
import { scrub } from "../check/scrub.ts";
import { KEPT_ROWS } from "../rows/kept-rows.ts";
import { type ImageFacts, readFacts } from "./image-facts.ts";

const SLICE_BYTES = 1 << 20;
/** If more than this share of the pages is free, the copy is compacted with `VACUUM INTO`. */
const FREE_SHARE_MAX = 0.25;

/** Called after each copied slice with its size. Copying waits for the call, so it can flush the file or pause. */
export type AfterSlice = (bytes: number) => void;

/**
 * Writes an image of the database at `path` to `imagePath`, which must not exist, and returns its description. After
 * the copy it blocks while it checks the image: run it in a worker thread. Throws `store-failed` for a damaged copy.
 *
 * If the whole file is larger than `roomBytes`, the image leaves out its free pages.
 */
export async function takeImage(
  path: string,
  imagePath: string,
  afterSlice: AfterSlice = () => undefined,
  roomBytes = Infinity,
): Promise<ImageFacts> {
  await copyDatabase(path, imagePath, afterSlice, roomBytes);
  return convertToImage(imagePath);
}

/** The minimum disk space for an image: the size of all pages in use, including those still in the write-ahead log. */
export function leastImageBytes(store: { read(sql: string): unknown[][] }): number {
  const [row] = store.read(
    "SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size",
  );
  return Number(row?.[0]);
}

/** Turns an existing copy of a database into an image. */
export function convertToImage(imagePath: string): ImageFacts {
  const image = new Database(imagePath, { fileMustExist: true });
  try {
    image.pragma("journal_mode = DELETE"); // An image must be a single file, without a write-ahead log.
    // Remove what concerns only this node: its ids, its saved rows, and its record of writes that lost to a new owner.
    image.prepare(`DELETE FROM _patina_meta WHERE key IN ('node', 'db') OR ${KEPT_ROWS}`).run();
    image.prepare("DELETE FROM _patina_fenced").run();
    checkPages(image);
    return readFacts(image, "with rows counted");
  } finally {
    image.close();
  }
}

/** Hashes every row of an image again, so that readers need not. Throws `store-failed` if rows and digest differ. */
export function scrubImage(imagePath: string): void {
  const image = new Database(imagePath, { readonly: true, fileMustExist: true });
  try {
    const [finding] = scrub(image);
    if (finding === undefined) return;
    throw new AppError(
      "store-failed",
      `the database is damaged: rows of ${finding.table} do not add up to its digest`,
      {
        hint: "Run `patina verify --scrub --repair`, or restore a region of one agent with `patina region restore --from latest --region REGION --replace`.",
      },
    );
  } finally {
    image.close();
  }
}

/**
 * Copies the database in one of two ways:
 *
 * - Normally page by page, in one read transaction. Pages keep their positions, so unchanged data yields the same
 *   chunks as in the previous image. Copying in slices also lets other work use the disk.
 * - With `VACUUM INTO`, if many pages are free or the file is larger than `roomBytes`. This omits the free pages, but
 *   writes as fast as it can, and never calls `afterSlice`.
 */
async function copyDatabase(path: string, copyPath: string, afterSlice: AfterSlice, roomBytes: number): Promise<void> {
  const source = new Database(path, { readonly: true, fileMustExist: true });
  try {
    source.exec("BEGIN");
    const pages = source.pragma("page_count", { simple: true }) as number; // The first read fixes the snapshot.
    const free = source.pragma("freelist_count", { simple: true }) as number;
    const pageBytes = source.pragma("page_size", { simple: true }) as number;
    if (free > pages * FREE_SHARE_MAX || pages * pageBytes > roomBytes) {
      source.exec("COMMIT");
      source.prepare("VACUUM INTO ?").run(copyPath);
      return;
    }
    const slicePages = SLICE_BYTES / pageBytes;
    // The backup calls this between steps, and takes the result as the number of pages to copy next.
    const progress = (): number => {
      afterSlice(SLICE_BYTES);
      return slicePages;
    };
    await source.backup(copyPath, { progress });
  } finally {
    source.close();
  }
}

/** Copying does not check the pages, and a file that the disk has damaged must not become a checkpoint. */
function checkPages(image: Database): void {
  const check = image.pragma("quick_check(1)", { simple: true });
  if (check === "ok") return;
  throw new AppError("store-failed", `the database is damaged: ${String(check)}`, {
    hint: "Take the checkpoint on another agent, and rebuild this one: see ops/runbooks/lost-node.md.",
  });
}
