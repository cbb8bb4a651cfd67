/**
 * Loads each command only when it is used, so that `patina members` need not load an S3 client. An unknown first word loads all
 * of them, for the help and for suggestions.
 */
import type { Command } from "commander";

type Add = (program: Command) => void;

const sql = async (): Promise<Add> => (await import("./commands/sql.js")).addSql;
const handoff = async (): Promise<Add> => (await import("./commands/handoff.js")).addHandoff;
const region = async (): Promise<Add> => (await import("./commands/region.js")).addRegion;

/** In the order of the help. */
const COMMANDS: ReadonlyMap<string, () => Promise<Add>> = new Map([
  ["dev", async () => (await import("./commands/dev.js")).addDev],
  ["agent", async () => (await import("./commands/agent.js")).addAgent],
  ["check", async () => (await import("./commands/check.js")).addCheck],
  ["context", async () => (await import("./commands/context.js")).addContext],
  ["fleet", async () => (await import("./commands/fleet.js")).addFleet],
  ["join", async () => (await import("./commands/join.js")).addJoin],
  ["apps", async () => (await import("./commands/apps.js")).addApps],
  ["explain", async () => (await import("./commands/explain.js")).addExplain],
  ["history", async () => (await import("./commands/history.js")).addHistory],
  ["register", async () => (await import("./commands/register.js")).addRegister],
  ["ui", async () => (await import("./commands/ui.js")).addUi],
  ["query", sql],
  ["exec", sql],
  ["import", async () => (await import("./commands/import.js")).addImport],
  ["schema", async () => (await import("./commands/schema.js")).addSchema],
  ["workers", async () => (await import("./commands/workers.js")).addWorkers],
  ["members", async () => (await import("./commands/members.js")).addMembers],
  ["move", async () => (await import("./commands/move.js")).addMove],
  ["handoff", handoff],
  ["claim", handoff],
  ["verify", async () => (await import("./commands/verify.js")).addVerify],
  ["quarantine", async () => (await import("./commands/quarantine.js")).addQuarantine],
  ["switch", async () => (await import("./commands/switches.js")).addSwitch],
  ["checkpoint", async () => (await import("./commands/checkpoint.js")).addCheckpoint],
  ["region", region],
  ["global", region],
  ["salvage", async () => (await import("./commands/salvage.js")).addSalvage],
  ["tls", async () => (await import("./commands/tls.js")).addTls],
  ["status", async () => (await import("./commands/status.js")).addStatus],
  ["support", async () => (await import("./commands/support.js")).addSupport],
  ["token", async () => (await import("./commands/token.js")).addToken],
  ["revoke", async () => (await import("./commands/revoke.js")).addRevoke],
  ["callers", async () => (await import("./commands/token.js")).addCallers],
  ["tour", async () => (await import("./commands/tour.js")).addTour],
]);

/** Returns the functions that add this command to the program, or those of all commands if the word is unknown. */
export async function commandsFor(word: string | undefined): Promise<readonly Add[]> {
  const one = COMMANDS.get(word ?? "");
  const loads = one === undefined ? new Set(COMMANDS.values()) : [one];
  return Promise.all([...loads].map((load) => load()));
}
