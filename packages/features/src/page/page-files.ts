/** Serves the files of the web page from memory. Every path without a file is a view, and gets the page. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { extname } from "node:path";
import { gzipSync } from "node:zlib";
import { must } from "@patina/base";
import type { Context } from "hono";

/** bundle.mjs writes the files beside the bundled router. This code runs in `global/bundle` or in `regional/bundle`. */
const PAGE_DIR = new URL("../../global/bundle/page/", import.meta.url);
const TYPES: Readonly<Record<string, string>> = {
  ".html": "text/html",
  ".js": "text/javascript",
  ".css": "text/css",
  ".svg": "image/svg+xml",
};
const HEADERS = {
  "content-security-policy": "default-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'",
  "x-content-type-options": "nosniff",
  "cache-control": "no-cache", // Browsers ask again, so that no old page meets an upgraded router.
  vary: "accept-encoding",
};

export function pageFiles(): (c: Context) => Response {
  const files = new Map(
    readdirSync(PAGE_DIR).map((name) => {
      const plain = readFileSync(new URL(name, PAGE_DIR));
      const etag = `W/"${createHash("sha256").update(plain).digest("base64url")}"`;
      return [
        `/ui/${name}`,
        {
          plain,
          packed: gzipSync(plain),
          headers: { ...HEADERS, etag, "content-type": `${TYPES[extname(name)]}; charset=utf-8` },
        },
      ];
    }),
  );
  return ({ req }) => {
    const { plain, packed, headers } = must(files.get(req.path) ?? files.get("/ui/index.html"), "the page");
    if (req.header("if-none-match") === headers.etag)
      return new Response(null, { status: 304, headers: { ...headers } });
    const isPacked = req.header("accept-encoding")?.includes("gzip") === true;
    return new Response(isPacked ? packed : plain, {
      headers: { ...headers, ...(isPacked ? { "content-encoding": "gzip" } : {}) },
    });
  };
}
