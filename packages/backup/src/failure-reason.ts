/** Turns the error of a failed checkpoint into one short line that is safe to show in `patina status`. */
import { asAppError } from "@patina/base";

const REASON_CHARS_MAX = 400;

/**
 * Reduces an error to its cause. It removes the operation and the object's name, which differ between attempts, so that
 * all agents report one cause in the same words. It also removes secrets: a store's URL never has any, but a server's
 * response may echo the signed request.
 */
export function failureReason(error: unknown): string {
  const { message, details } = asAppError(error);
  const [line = ""] = message.split("\n");
  const general = typeof details["object"] === "string" ? line.replace(/^cannot .*? in /, "cannot use ") : line;
  // The first pattern reduces a file error, such as `EACCES: permission denied, open '/x'`, to `permission denied`. The
  // other two remove secret values, and the credentials in a URL.
  return general
    .replace(/\bE[A-Z]+: ([^,]+), \w+ '.*/, "$1")
    .replaceAll(/(credential|signature|token)(=|:(?! ))[^\s&,)]+/gi, "$1$2…")
    .replaceAll(/\/\/[^/\s]+@/g, "//")
    .slice(0, REASON_CHARS_MAX);
}
