/**
 * The permissions of the HTTP API, which the code and the JSON call _rights_. Each route declares the permission that
 * it needs, and each token or client certificate grants one.
 */

/** The permissions that an operator or a client can have. Each includes those before it. */
export const LEVELS = ["discover", "read", "write", "operate"] as const;
export type Level = (typeof LEVELS)[number];

/** `member` is for routes that only other agents of the same cluster may call. Those agents also have `read`. */
export const RIGHTS = [...LEVELS, "member"] as const;
export type Right = (typeof RIGHTS)[number];

/** A `public` route needs no permission, so that callers without a credential, such as health checks, can use it. */
export type RouteRight = Right | "public";
