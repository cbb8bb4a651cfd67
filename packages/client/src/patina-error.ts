/** An error of an agent, or of the way to it. Programs match on `code`, which never changes its meaning. */
export class PatinaError extends Error {
  readonly code: string;
  /** The HTTP status; 0 if no agent answered. */
  readonly status: number;
  readonly hint: string | undefined;

  /** The `cause` of an agent's error is its whole problem document. */
  constructor(
    code: string,
    message: string,
    { status = 0, hint, cause }: { status?: number; hint?: string | undefined; cause?: unknown } = {},
  ) {
    super(message, cause === undefined ? {} : { cause });
    this.name = "PatinaError";
    this.code = code;
    this.status = status;
    this.hint = hint;
  }

  /** True if the same request may succeed later, or at another agent. */
  get retryable(): boolean {
    if (this.code === "outcome-unknown") return false;
    return this.status === 0 || this.status === 429 || this.status >= 502;
  }
}

/** Of a problem document (RFC 9457), or of any other text. */
export function errorOf(status: number, text: string): PatinaError {
  let problem: { code?: string; detail?: string; hint?: string } | null | undefined;
  try {
    problem = JSON.parse(text) as typeof problem;
  } catch {
    // A proxy answered in the agent's place.
  }
  const { code = "http", detail = `status ${status}`, hint } = problem ?? {};
  return new PatinaError(code, detail, { status, hint, cause: problem });
}
