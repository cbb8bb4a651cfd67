/**
 * Prepares a checkout. Every npm script starts with this, so `git pull && npm start` is enough. Each necessary step prints one
 * line on stderr.
 *
 *   ready.mjs run    the programs only: no test tools are installed
 *   ready.mjs pack   the files of the npm package; npm calls this after its own install, also from a git URL
 *   ready.mjs tools  the libraries and the test tools only, for work that runs no bundled program
 *   ready.mjs        everything, for tests, simulations and benchmarks
 */
import { isStale } from "./build/bundle.mjs";
import { leaveGlobalInstall } from "./build/global-install.mjs";
import { install, isInstalled } from "./build/install.mjs";
import { root, step } from "./build/step.mjs";
import { takeTurn } from "./build/turn.mjs";

const [purpose = "develop"] = process.argv.slice(2);
const FIX = "Fix the errors above and run it again.";

const NODE_MIN = 26;
// A program on an older Node.js may install this package from git for its client. npm then only warns.
if (purpose !== "pack" && Number.parseInt(process.versions.node, 10) < NODE_MIN) {
  process.stderr.write(`Patina needs Node.js ${NODE_MIN} or later, but this is Node.js ${process.versions.node}.\n`);
  process.exit(1);
}

await takeTurn(root);
const withTools = purpose !== "run";
// An install by npm itself must not start another. Only a global one, and `npm pack` in a fresh clone, arrive here without dependencies.
const mayInstall = purpose !== "pack" || leaveGlobalInstall(root) || process.env["npm_command"] === "pack";
if (mayInstall && !isInstalled({ withTools })) await install({ withTools });
if (purpose !== "tools" && isStale()) await step("bundle", [process.execPath, "ops/dev/build/bundle.mjs"], FIX);
