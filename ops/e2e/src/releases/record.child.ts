/** The recorder's process in the sandbox. */
import { must } from "@patina/base";
import { recordFirstFleet } from "./first-fleet.ts";
import { SPECIAL_STATES } from "./special-states.ts";
import { recordUsualFleet } from "./usual-fleet.ts";

const [name = "", release = ""] = process.argv.slice(2);
if (name.includes("-")) await must(SPECIAL_STATES[name], `a recipe for ${name}`)(name, release);
else await (name === "b09532c" ? recordFirstFleet : recordUsualFleet)(name, release);
process.exit(0);
