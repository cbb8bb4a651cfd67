/** The validation that the parsers of service definitions and check definitions share. */
import { z } from "zod";
import { normalizeFields } from "./fields.ts";
import { ConsulError } from "./http.ts";

/** The id of a service or a check: 1 to 200 characters, without control characters or invalid UTF-8. */
export const identifier = z.string().regex(/^[^\p{C}\uFFFD]{1,200}$/u);

/**
 * Validates a definition after normalising its keys, so that `CheckID` and `check_id` both become `checkid`. Throws an
 * error with status 400 that names each wrong field.
 */
export function normalizeAndValidate<T>(shape: z.ZodType<T>, document: unknown, noun: string): T {
  const result = shape.safeParse(normalizeFields(document));
  if (result.success) return result.data;
  const issues = result.error.issues.map(({ path, message }) => [path.join("."), message].filter(Boolean).join(": "));
  throw new ConsulError(400, `Invalid ${noun}: ${issues.join("; ")}`);
}
