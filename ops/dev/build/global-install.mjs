/**
 * Makes `npm install -g git+URL` work. npm prepares its temporary clone with an inner `npm install`, which inherits `-g`. That installs no
 * dependencies in the clone, and replaces the package's global directory with a link to the clone, which npm deletes at the end.
 *
 * Dependencies that were already unpacked there would be lost too. But package.json bundles them, and npm unpacks such a package itself first.
 */
import { existsSync, mkdirSync, realpathSync, unlinkSync } from "node:fs";
import { basename, join } from "node:path";

/** True during a global install, in which the caller must install the dependencies. Later commands of npm then work on `root`. */
export function leaveGlobalInstall(root) {
  const { env } = process;
  if (env["npm_config_global"] !== "true" && env["npm_config_location"] !== "global") return false;
  delete env["npm_config_global"];
  delete env["npm_config_location"];
  const installed = join(String(env["npm_config_global_prefix"]), "lib/node_modules", String(env["npm_package_name"]));
  // The inner install still needs its link, and `npm install -g .` in a checkout asks for one.
  const isPackingClone = basename(root).startsWith("git-clone") && env["_PACOTE_NO_PREPARE_"] === undefined;
  if (isPackingClone && existsSync(installed) && realpathSync(installed) === realpathSync(root)) {
    unlinkSync(installed);
    mkdirSync(installed);
  }
  return true;
}
