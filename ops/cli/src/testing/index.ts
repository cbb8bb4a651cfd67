/** For tests in other packages: runs the built command line, the commands of runbooks, local fleets and other tools. */
export { learnApi, useCaller } from "@patina/fleet";
export {
  BIN as PATINA,
  type CommandResult,
  runCommand,
  runPatina,
  startTestFleet,
  type TestFleet,
  until,
} from "./fleet.js";
export { Runbook } from "./runbook.js";
export { startBrowser } from "./browser.js";
export { needsPodman, startPodman } from "./podman.js";
export { startProgram, startTool, TOOLS } from "./tools.js";
