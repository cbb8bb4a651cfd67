/** Makes the package that a year runs from this checkout. */
import { join } from "node:path";
import { CHECKOUT, layOutPackage, outputOf, runCommand } from "@patina/testkit";

/** Takes seconds, and no registry. Returns the package's directory. */
export async function copyPackage(dir: string): Promise<string> {
  // A planted bug has changed the source after the build.
  await outputOf(runCommand(process.execPath, [join(CHECKOUT, "ops/dev/ready.mjs"), "run"]));
  layOutPackage(dir);
  return dir;
}

/** Packs and installs it with npm, as a user does. Returns the package's directory. Needs an npm registry. */
export async function installPackage(dir: string): Promise<string> {
  const packed = await outputOf(runCommand("npm", ["pack", "--silent", "--pack-destination", dir, CHECKOUT]));
  const archive = join(dir, packed.trim().split("\n").at(-1) ?? "");
  const quietly = ["--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"];
  await outputOf(runCommand("npm", ["install", "--global", "--prefix", dir, ...quietly, archive]));
  return join(dir, "lib/node_modules/patina");
}
