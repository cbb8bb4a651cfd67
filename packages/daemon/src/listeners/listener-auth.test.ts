/** The right of callers without a credential, for each way in which a listener can lie beside the API. */
import { expect, test } from "vitest";
import { anonymousRight } from "./listener-auth.ts";

const LOCAL = { address: "127.0.0.1:80", anonymous: "operate" } as const;
const PUBLIC = { address: "10.0.0.1:80", anonymous: "read" } as const;
const CLOSED = { address: "10.0.0.1:80", anonymous: "none" } as const;

test.each([
  [LOCAL, { address: "127.0.0.1:81" }, "operate"],
  [LOCAL, { address: "[::1]:81", inheritsAnywhere: true }, "operate"],
  [PUBLIC, { address: "127.0.0.1:81" }, "none"],
  [LOCAL, { address: "0.0.0.0:81" }, "none"],
  [LOCAL, { address: "0.0.0.0:81", inheritsAnywhere: true }, "read"],
  [LOCAL, { address: "127.0.0.1:81", anonymous: "none" }, "none"],
  [LOCAL, { address: "127.0.0.1:81", token: { key: "token", text: "set" } }, "none"],
  [{ ...PUBLIC, anonymous: "discover" }, { address: "10.0.0.1:81", inheritsAnywhere: true }, "discover"],
  [{ ...PUBLIC, anonymous: "discover" }, { address: "127.0.0.1:81", inheritsAnywhere: true }, "discover"],
  [{ ...PUBLIC, anonymous: "discover" }, { address: "10.0.0.2:81", inheritsAnywhere: true }, "discover"],
  [PUBLIC, { address: "10.0.0.2:81", inheritsAnywhere: true }, "read"],
  [{ ...PUBLIC, anonymous: "discover" }, { address: "10.0.0.2:81", anonymous: "read" }, "read"],
  [PUBLIC, { address: "10.0.0.1:81" }, "read"],
  [PUBLIC, { address: "10.0.0.2:81" }, "none"],
  [{ ...PUBLIC, address: "[::]:80" }, { address: "0.0.0.0:81" }, "read"],
  [{ ...PUBLIC, address: "0.0.0.0:80" }, { address: "[::]:81" }, "none"],
  [CLOSED, { address: "127.0.0.1:81" }, "none"],
  [CLOSED, { address: "0.0.0.0:81", inheritsAnywhere: true }, "none"],
  [CLOSED, { address: "0.0.0.0:81", anonymous: "read" }, "read"],
] as const)("beside the API %j, the listener %j gives %s", (api, listener, right) => {
  expect(anonymousRight(api, listener)).toBe(right);
});
