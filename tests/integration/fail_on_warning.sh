#!/bin/bash
# Runs a demo, and fails if it prints any diagnostic other than the expected progress notes.
#
# usage: fail_on_warning.sh COMMAND...
set -o pipefail
"$@" 2>&1 | awk '
  { print; fflush() }
  /^ginnel: join: contacting the hub at / { next }
  /^ginnel: [a-z ]+: .*; waiting( [0-9]+ s)?$/ { next }
  /^ginnel: join: two hubs without a witness / { next }  # until the third hub has joined
  /^ginnel: |[Ww]arning/ { warnings = warnings "\n" $0 }
  END { if (warnings) { print "FAILED: the demo printed warnings:" warnings; exit 1 } }'
