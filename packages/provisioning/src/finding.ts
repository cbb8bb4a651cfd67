/** What a check of an agent's configuration has found. */
import { AppError, asAppError } from "@patina/base";

export interface Finding {
  /** Which part was checked. */
  readonly what: string;
  /** `problem`: the agent would not start, or not work. `note`: something could not be checked, or is unusual. */
  readonly level: "problem" | "note";
  readonly text: string;
  readonly hint?: string | undefined;
}

export function problem(what: string, text: string, hint?: string): Finding {
  return { what, level: "problem", text, hint };
}

export function note(what: string, text: string): Finding {
  return { what, level: "note", text };
}

/** Runs one check, so that its error keeps no other one from running. */
export async function attempt(what: string, check: () => Promise<readonly Finding[]>): Promise<readonly Finding[]> {
  try {
    return await check();
  } catch (thrown) {
    const { message, hint } = thrown instanceof AppError ? thrown : asAppError(thrown);
    return message.split("\n").map((text) => problem(what, text, hint));
  }
}
