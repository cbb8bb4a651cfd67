/**
 * Serves the dashboard's static files from memory, with ETags and gzip. The dashboard is a single-page app, so any path
 * under `/ui/` that is not a file gets `index.html`, and the browser then chooses the view.
 */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { extname } from "node:path";
import { gzipSync } from "node:zlib";
import type { Context } from "hono";

/** The built dashboard. The path works from both bundles that have this code, `global/bundle` and `regional/bundle`. */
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
  // Browsers must revalidate, so that they never run an old dashboard against an upgraded router.
  "cache-control": "no-cache",
  vary: "accept-encoding",
};

interface PageFile {
  readonly plain: Buffer<ArrayBuffer>;
  /** The same content, compressed with gzip. */
  readonly packed: Buffer<ArrayBuffer>;
  readonly headers: Readonly<Record<string, string>> & { readonly etag: string };
}

function load(name: string): PageFile {
  const plain = readFileSync(new URL(name, PAGE_DIR));
  const etag = `W/"${createHash("sha256").update(plain).digest("base64url")}"`;
  const headers = { ...HEADERS, etag, "content-type": `${TYPES[extname(name)]}; charset=utf-8` };
  return { plain, packed: gzipSync(plain), headers };
}

export function pageFiles(): (c: Context) => Response {
  const names = readdirSync(PAGE_DIR, { recursive: true, encoding: "utf8" }).filter((name) => extname(name) in TYPES);
  // Read the dashboard's files together, so that an upgrade on disk cannot mix two releases. Only the manual's pages
  // are read on demand, because the manual is large.
  const files = new Map(names.flatMap((name) => (name.startsWith("manual/") ? [] : [[name, load(name)] as const])));
  return ({ req }) => {
    const name = names.find((it) => req.path === `/ui/${it}`) ?? "index.html";
    const file = files.get(name) ?? load(name);
    files.set(name, file);
    const { plain, packed, headers } = file;
    if (req.header("if-none-match") === headers.etag)
      return new Response(null, { status: 304, headers: { ...headers } });
    const isPacked = req.header("accept-encoding")?.includes("gzip") === true;
    return new Response(isPacked ? packed : plain, {
      headers: { ...headers, ...(isPacked ? { "content-encoding": "gzip" } : {}) },
    });
  };
}
