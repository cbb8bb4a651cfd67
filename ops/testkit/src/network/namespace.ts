/** A network namespace inside the sandbox. A file keeps it alive while no program runs in it. */
import { writeFileSync } from "node:fs";
import type { CommandLine } from "../processes/programs.ts";
import { run } from "../sandbox/command.ts";

export class Namespace {
  readonly file: string;
  /** The command prefix that runs a program in it. */
  readonly within: CommandLine;

  constructor(file: string) {
    this.file = file;
    this.within = ["nsenter", `--net=${file}`];
  }

  create(): void {
    writeFileSync(this.file, "");
    run("unshare", [`--net=${this.file}`, "ip", "link", "set", "lo", "up"]);
  }

  remove(): void {
    run("umount", ["--lazy", this.file]);
  }

  run(command: CommandLine, input: readonly string[] = []): string {
    const [program, ...args] = this.within;
    return run(program, [...args, ...command], `${input.join("\n")}\n`);
  }

  ip(...commands: readonly string[]): void {
    this.run(["ip", "-batch", "-"], commands);
  }

  /** Replaces all rules of this name at once. They see each packet that arrives, before it is routed. */
  filter(name: string, rules: readonly string[]): void {
    const table = `table ip ${name}`;
    const chain = ["chain arriving {", "type filter hook prerouting priority 0", ...rules, "}"];
    this.run(["nft", "-f", "-"], [`add ${table}`, `delete ${table}`, `${table} {`, ...chain, "}"]);
  }
}
