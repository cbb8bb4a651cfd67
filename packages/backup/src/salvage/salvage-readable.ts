/** Writes a salvage file from a database that may be damaged, and logs one line if any data had to be skipped. */
import { basename } from "node:path";
import { type Holdings, messageOf } from "@patina/base";
import { salvage } from "@patina/database";

interface Options {
  readonly restored: string | undefined;
  readonly except?: readonly string[];
  readonly say: (message: string, details: Readonly<Record<string, string | number>>) => void;
}

/** Returns the number of saved rows. See `salvage` for the parameters. */
export function salvageReadable(path: string, since: Holdings, toPath: string, { say, ...options }: Options): number {
  let errors = 0;
  let reason: string | undefined;
  const onUnreadable = (error: unknown): void => {
    errors++;
    reason ??= messageOf(error);
  };
  const rows = salvage(path, since, toPath, { ...options, onUnreadable });
  if (reason !== undefined)
    say("some rows are unreadable and were not saved", { file: basename(toPath), errors, reason });
  return rows;
}
