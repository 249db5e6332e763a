#!/bin/bash
# htaccess.sh ROOT COMMAND...: runs the web server with CLOSED_FOLDERS, a regular expression for the
# folders whose .htaccess keeps visitors out, or lets only some in. Caddy itself reads no .htaccess.
set -euo pipefail
shopt -s globstar dotglob nullglob
root=$1
shift
if [[ -e $root/public/index.php ]]; then root+=/public; fi

# A rule inside a section for some files or methods does not close the folder. A file that opens
# anything to everyone does not either, because its images would be missing.
access_of() {
  LC_ALL=C awk '
    { $0 = tolower($0); gsub(/^\357\273\277|["\r]/, ""); $1 = $1 }
    /^<\// { depth--; next }
    /^</ {
      depth++
      is_whole = /^<(ifmodule|ifversion|require|limit .*get)/ || /^<files(match)? [~ ^.*$]*>/
      is_partial[depth] = is_partial[depth - 1] || !is_whole
      next
    }
    /^(require all granted|allow from all)/ { opens = 1; next }
    /^(deny from all|require (all denied|valid-user|user|group|ip|host|local))/ && !is_partial[depth] { closes = 1 }
    END { print closes && !opens ? "closed" : "open" }
  ' "$1"
}

# No path is empty, so this matches nothing.
closed='(?s)^$'
for file in "$root"/**/.htaccess; do
  access=$(access_of "$file")
  [[ $access == closed ]] || continue
  echo "$file closes its folder to visitors" >&2
  folder=${file#"$root"}
  # A name must not become Caddy's configuration, so a dot stands for its spaces and punctuation.
  closed+="|^$(printf %s "${folder%.htaccess}" | LC_ALL=C tr -c '[:alnum:]_/\200-\377-' .)"
done

CLOSED_FOLDERS=$closed exec "$@"
