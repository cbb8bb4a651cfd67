/**
 * Defines `-o table|json`, which every command that prints a result accepts. It is separate from the shared options in
 * `options.ts`, because some commands need it without working on a fleet.
 */
import { Option } from "commander";

export function outputOption(): Option {
  return new Option("-o, --output <format>", "output format").choices(["table", "json"]).default("table");
}
