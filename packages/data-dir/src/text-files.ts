/** Reads and writes the small files in a data directory. A missing file reads as undefined, and other errors throw. */
import { readFileSync } from "node:fs";
import { AppError, messageOf } from "@patina/base";
import { writeDurably } from "@patina/system";

export function readText(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw new AppError("store-failed", `cannot read ${path}: ${messageOf(thrown)}`, { cause: thrown });
  }
}

export function writeText(path: string, text: string): void {
  try {
    writeDurably(path, text);
  } catch (cause) {
    throw new AppError("store-failed", `cannot write ${path}: ${messageOf(cause)}`, {
      cause,
      hint: "Check that the disk is writable and is not full.",
    });
  }
}

/** Undefined for invalid JSON. */
export function tryParseJson(text: string | undefined): unknown {
  try {
    return text === undefined ? undefined : JSON.parse(text);
  } catch {
    return undefined; // Each caller handles invalid JSON in its own way.
  }
}
