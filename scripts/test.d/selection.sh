# Which test files a change or a feature selects, and how long they take.
# shellcheck shell=bash

# ask_table changed BASE | feature NAME | features: prints what the table of features answers.
ask_table() {
  scripts/node scripts/selection/main.ts "$@"
}

# Prints the time that the lab files among FILES state. scripts/jest/runner.cjs reads the same comments.
print_estimate() {
  local file stated labs=0 seconds=0
  for file in "${FILES[@]}"; do
    [[ $file == *.lab.test.ts ]] || continue
    stated=$(sed -nE 's|^// lab: ([0-9]+) s(, busy)?$|\1|p' "$file")
    labs=$((labs + 1))
    seconds=$((seconds + ${stated:-30}))
  done
  say "selected ${#FILES[@]} files; $labs of them need the lab, for about $(((seconds + 59) / 60)) min if run one at a time"
}
