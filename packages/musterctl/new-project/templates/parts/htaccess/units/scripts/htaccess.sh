#!/bin/bash
# htaccess.sh ROOT COMMAND...: runs the web server with CLOSED_FOLDERS, a regular expression for the
# folders whose .htaccess keeps visitors out, or lets only some in. Caddy itself reads no .htaccess.
set -euo pipefail
shopt -s globstar dotglob nullglob
root=$1
shift
if [[ -e $root/public/index.php ]]; then root+=/public; fi

# Prints "closed", "open", or "assets" for a folder that denies all but some files, which are
# usually its images. A rule inside a section for some files or methods closes nothing.
access_of() {
  LC_ALL=C awk '
    { $0 = tolower($0); gsub(/^\357\273\277|["\r]/, ""); $1 = $1 }
    /^<\// { depth--; next }
    /^</ {
      depth++
      is_whole = /^<(ifmodule|ifversion|require|limit .*get|files \* ?>|files(match| ~) [ ^.*$]*>)/
      is_partial[depth] = is_partial[depth - 1] || !is_whole
      next
    }
    /^(require all granted|allow from all)/ { if (is_partial[depth]) grants_some = 1; else grants = 1 }
    is_partial[depth] { next }
    /^(require all denied|deny from all|order allow, ?deny)/ { denies = 1 }
    /^require (valid-user|user|group|ip|host|local)/ { restricts = 1 }
    /^rewriterule [\^.*$()]+ - \[(.*,)?f[],]/ && !has_condition { restricts = 1 }
    /^rewrite(cond|rule)/ { has_condition = /^rewritecond/ }
    END { print restricts ? "closed" : !denies || grants ? "open" : grants_some ? "assets" : "closed" }
  ' "$1"
}

# No path is empty, so this matches nothing.
closed='(?s)^$'
for file in "$root"/**/.htaccess; do
  access=$(access_of "$file")
  [[ $access != open ]] || continue
  folder=${file#"$root"}
  # A name must not become Caddy's configuration, so a dot stands for its spaces and punctuation.
  closed+="|^$(printf %s "${folder%.htaccess}" | LC_ALL=C tr -c '[:alnum:]_/\200-\377-' .)"
  if [[ $access == assets ]]; then closed+='(.*[.](?i:php|html?).*|(.*/)?$)'; fi
  echo "$file keeps visitors from the pages of its folder" >&2
done

CLOSED_FOLDERS=$closed exec "$@"
