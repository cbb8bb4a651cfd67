# Keeps the compiled SQLite between CI runs on one computer, which saves about three minutes. `.ci/run` reads this file.
# The module's name has SQLite's version. Another Node or a changed build script gets a directory of its own.
sqlite_cache=${XDG_CACHE_HOME:-$HOME/.cache}/patina-sqlite/$(node --version)-$(git hash-object ops/dev/build/sqlite.mjs)

restore_sqlite() {
  [[ -d native || ! -d $sqlite_cache ]] || cp -r "$sqlite_cache" native
}

# The copy gets its final name only when it is complete.
save_sqlite() {
  [[ -d native ]] || return 0
  mkdir -p "${sqlite_cache%/*}" && cp -r native "$sqlite_cache.$$" && rm -rf "$sqlite_cache" && mv "$sqlite_cache.$$" "$sqlite_cache"
}
