/**
 * Prints the directory that has a Node.js binary, and downloads that binary if necessary.
 *
 *   node-bin.mjs packaged   the Node.js in today's packages
 *   node-bin.mjs own        nothing, since the directory of the running Node.js may have programs that must not come first
 */
import { join } from "node:path";
import { fetchNode, KIND, PACKAGED_NODE } from "./nodes.mjs";
import { out, run } from "./run.mjs";

const OWN = "";

async function binOf(choice) {
  if (choice === "own") return OWN;
  if (choice !== "packaged") throw new Error(`PATINA_TEST_NODE must be "packaged" or "own", not "${choice}".`);
  if (!(KIND in PACKAGED_NODE.checksums)) {
    process.stderr.write(`Patina has no packages for ${KIND}, so this run uses your Node.js ${process.version}.\n`);
    return OWN;
  }
  try {
    const bin = join(fetchNode(PACKAGED_NODE.version), "bin");
    run(join(bin, "node"), ["--version"]); // It needs glibc and libatomic.
    return bin;
  } catch (cause) {
    const remedy = `To download it again, delete ${out}/node-*. To use your own Node.js, set PATINA_TEST_NODE=own.`;
    throw new Error(`Cannot use the packaged Node.js ${PACKAGED_NODE.version}: ${cause.message.trim()}\n${remedy}`, {
      cause,
    });
  }
}

try {
  process.stdout.write(`${await binOf(process.argv[2])}\n`);
} catch (error) {
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 2;
}
