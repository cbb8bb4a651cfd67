/**
 * Finds SQLite's native module in the bundled programs: `native/PLATFORM-ABI/` has one for each supported release of Node, so that an
 * installation needs no compiler. It takes the place of the package `bindings`, which better-sqlite3 uses otherwise.
 */
const { existsSync } = require("node:fs");
const { createRequire } = require("node:module");
const path = require("node:path");
const { here } = require("./here.mjs");

module.exports = function binding(name) {
  const kind = `${process.platform}-${process.arch}-${process.versions.modules}`;
  for (let dir = here; dir !== path.dirname(dir); dir = path.dirname(dir)) {
    const file = path.join(dir, "native", kind, name);
    if (existsSync(file)) return createRequire(file)(file);
  }
  throw new Error(
    `this package has no SQLite for Node ${process.versions.node} on ${kind}: install it from its git URL, which compiles SQLite`,
  );
};
