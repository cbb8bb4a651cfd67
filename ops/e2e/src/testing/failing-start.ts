/**
 * Is preloaded into an agent. While the file `PATINA_FAIL_WHILE` names an existing path, the agent cannot open its gossip
 * port. Given the name of the next quarantine, that strikes each start on the restored data, and none on the old data.
 */
import { existsSync, readFileSync } from "node:fs";
import { Server } from "node:http";
import { Server as SecureServer } from "node:https";

const file = process.env["PATINA_FAIL_WHILE"] ?? "";

for (const { prototype } of [Server, SecureServer]) {
  const original = Object.getPrototypeOf(prototype) as Server;
  prototype.listen = function (this: Server, ...args: unknown[]) {
    if (existsSync(file) && existsSync(readFileSync(file, "utf8"))) throw new Error("a planted fault");
    return original.listen.apply(this, args as Parameters<Server["listen"]>);
  } as never;
}
