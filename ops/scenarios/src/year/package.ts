/** Packs this checkout and installs the package with npm, as a user does. */
import { join } from "node:path";
import { CHECKOUT, outputOf, runCommand } from "@patina/testkit";

/** Returns the directory of the installed package. Needs an npm registry. */
export async function installPackage(dir: string): Promise<string> {
  const packed = await outputOf(runCommand("npm", ["pack", "--silent", "--pack-destination", dir, CHECKOUT]));
  const archive = join(dir, packed.trim().split("\n").at(-1) ?? "");
  const quietly = ["--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"];
  await outputOf(runCommand("npm", ["install", "--global", "--prefix", dir, ...quietly, archive]));
  return join(dir, "lib/node_modules/patina");
}
