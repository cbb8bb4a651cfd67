/**
 * Lists the libraries that the package contains, for those who review it: their licences in NOTICES.txt, and a CycloneDX document
 * for vulnerability scanners. Scanners that read only `node_modules` miss the libraries inside the programs.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { root } from "./step.mjs";

/** The innermost package in a path. */
const PACKAGE = /^.*node_modules\/(@[^/]+\/)?[^/]+/;
const NOTICE_FILE = /^(licen[cs]e|notice|copying|copyrightnotice)/i;
const RULE = "=".repeat(100);

/** Code that a library contains without naming it in its manifest. */
const EMBEDDED = {
  "better-sqlite3": (dir) => [
    {
      name: "sqlite",
      version: /#define SQLITE_VERSION\s+"(.*)"/.exec(readFileSync(join(dir, "deps/sqlite3/sqlite3.h"), "utf8"))?.[1],
      purl: "pkg:generic/sqlite",
      license: "blessing",
      notice: "SQLite is in the public domain: https://sqlite.org/copyright.html",
    },
  ],
  "js-hcl-parser": () => [
    {
      name: "hashicorp/hcl",
      purl: "pkg:golang/github.com/hashicorp/hcl",
      license: "MPL-2.0",
      notice:
        "Copyright (c) HashiCorp, Inc. This code is subject to the terms of the Mozilla Public License, v. 2.0, which is at\n" +
        "https://mozilla.org/MPL/2.0/. Its source is version 1 of https://github.com/hashicorp/hcl, compiled with GopherJS.",
    },
    {
      name: "gopherjs",
      purl: "pkg:golang/github.com/gopherjs/gopherjs",
      license: "BSD-2-Clause AND BSD-3-Clause",
      notice: readFileSync(new URL("gopherjs-notice.txt", import.meta.url), "utf8"),
    },
  ],
};

/** `modules`: the paths of all files that went into the programs. Returns the two files, in the form of the bundler's. */
export function describeLibraries(modules) {
  const own = readJson("package.json");
  const compiled = [...modules].flatMap((path) => PACKAGE.exec(relative(root, path))?.[0] ?? []);
  const { packages } = readJson("package-lock.json");
  const packed = Object.keys(packages).filter((dir) => packages[dir].inBundle === true);
  const found = [...new Set([...compiled, ...packed])].flatMap(librariesIn);
  const libraries = [...new Map(found.map((it) => [referenceOf(it), it])).values()];
  libraries.sort((a, b) => (referenceOf(a) < referenceOf(b) ? -1 : 1));
  return [
    { fileName: "NOTICES.txt", code: noticesOf(libraries) },
    { fileName: "sbom.cdx.json", code: `${JSON.stringify(cycloneDxOf(own, libraries), undefined, 2)}\n` },
  ];
}

function librariesIn(path) {
  const dir = join(root, path);
  const { name, version, license, author, repository } = readJson(join(path, "package.json"));
  if (typeof license !== "string") throw new Error(`${name} names no licence, so it cannot be part of the package`);
  const files = readdirSync(dir, { withFileTypes: true }).filter((it) => it.isFile() && NOTICE_FILE.test(it.name));
  const origin = [author?.name ?? author, repository?.url ?? repository].filter(Boolean).join(", ");
  const notice =
    files.length > 0
      ? files.map((file) => readFileSync(join(dir, file.name), "utf8").trim()).join("\n\n")
      : `By ${origin}. The library has no licence file. Its terms: https://spdx.org/licenses/${license}.html`;
  const purl = `pkg:npm/${name.replace("@", "%40")}`;
  return [{ name, version, purl, license, notice }, ...(EMBEDDED[name]?.(dir) ?? [])];
}

const referenceOf = ({ purl, version }) => (version === undefined ? purl : `${purl}@${version}`);

/** Libraries with the same text share one copy of it. */
function noticesOf(libraries) {
  const sections = [...new Set(libraries.map(({ notice }) => notice))].map((text) => {
    const sharing = libraries.filter(({ notice }) => notice === text);
    const titles = sharing.map(({ name, version, license }) =>
      [name, version, `(${license})`].filter(Boolean).join(" "),
    );
    return [RULE, ...titles, RULE, "", text.trim(), ""].join("\n");
  });
  return ["Patina's package contains the following software, under these terms.\n", ...sections].join("\n");
}

/** It has no time and no serial number, so that the same source gives the same file. */
function cycloneDxOf({ name, version, license }, libraries) {
  const licensesOf = (text) => [text.includes(" ") ? { expression: text } : { license: { id: text } }];
  return {
    bomFormat: "CycloneDX",
    specVersion: "1.5",
    version: 1,
    metadata: { component: { type: "application", "bom-ref": name, name, version, licenses: licensesOf(license) } },
    components: libraries.map((it) => ({
      type: "library",
      "bom-ref": referenceOf(it),
      name: it.name,
      version: it.version,
      purl: referenceOf(it),
      licenses: licensesOf(it.license),
    })),
    dependencies: [{ ref: name, dependsOn: libraries.map(referenceOf) }],
  };
}

function readJson(path) {
  return JSON.parse(readFileSync(join(root, path), "utf8"));
}
