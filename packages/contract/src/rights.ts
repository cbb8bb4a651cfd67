/** The rights that routes need. */

/** Rights that a person or a program can have. Each includes those before it. */
export const LEVELS = ["discover", "read", "write", "operate"] as const;
export type Level = (typeof LEVELS)[number];

/** Only members of the agent's own cluster have `member`, and they have `read` too. */
export const RIGHTS = [...LEVELS, "member"] as const;
export type Right = (typeof RIGHTS)[number];

/** `public` routes answer everybody, because health checks have no credentials. */
export type RouteRight = Right | "public";
