/**
 * An agent that preloads this module has a disk that destroys a restored database as it takes the old one's place. So
 * the stage opens, and every reopening fails. The fault lasts while the file that `DAMAGING_DISK_FILE` names exists.
 */
import { existsSync, promises, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { basename, join } from "node:path";

const { rename } = promises;

promises.rename = async (from, to) => {
  await rename(from, to);
  const isRestored = basename(String(to)) === "node" && !String(from).includes(".replaced-by-");
  if (isRestored && existsSync(process.env["DAMAGING_DISK_FILE"] ?? ""))
    writeFileSync(join(String(to), "state.db"), "these bytes are no header", { flag: "r+" });
};
syncBuiltinESMExports();
