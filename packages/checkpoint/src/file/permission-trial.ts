/**
 * Tests whether this process has the permissions to use an object store that is a directory, for `FileObjectStore`.
 * A trial opens files and creates test files, and throws the first error. It leaves no file behind. It creates no
 * folder either, which this user would then own: if a folder is missing, its nearest existing ancestor is tested.
 */
import { open, readdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { exists, unlessAbsent } from "../restoring/durable-file.ts";

/** A trial samples this many entries from each end of a sorted folder, which are the oldest and the newest. */
const TRIED_PER_END = 16;

interface TestFiles {
  /** Creates and deletes a file in the folder with this path. */
  tryCreatingIn(path: string): Promise<void>;
}

/** Tests that a file can be created in `folder`, which is relative to the store's directory `root`. */
export async function tryWritingIn(root: string, folder: string, files: TestFiles): Promise<void> {
  await files.tryCreatingIn(await nearestExistingPath(root, folder));
}

/** Like `tryWritingIn`, but also opens a sample of the folder's files, and descends into a sample of its subfolders. */
export async function tryReadingAndWritingIn(root: string, folder: string, files: TestFiles): Promise<void> {
  const path = await nearestExistingPath(root, folder);
  const folderExists = path === join(root, folder);
  if (folderExists) await tryTree(path, files);
  else await files.tryCreatingIn(path);
}

async function nearestExistingPath(root: string, folder: string): Promise<string> {
  const path = join(root, folder);
  if (folder === "." || (await exists(path))) return path;
  return nearestExistingPath(root, dirname(folder));
}

async function tryTree(folder: string, files: TestFiles): Promise<void> {
  await files.tryCreatingIn(folder);
  const entries = (await readdir(folder, { withFileTypes: true })).filter(({ name }) => !name.startsWith("."));
  entries.sort((a, b) => (a.name < b.name ? -1 : 1));
  const sample = new Set([...entries.slice(0, TRIED_PER_END), ...entries.slice(-TRIED_PER_END)]);
  for (const entry of sample) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) await tryTree(path, files);
    else if (entry.isFile()) {
      const handle = await unlessAbsent(open(path, "r"));
      await handle?.close();
    }
  }
}
