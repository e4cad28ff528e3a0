# The progress of scripts/programs.sh. Source scripts/lib.sh first.
# shellcheck shell=bash

# The server and the client are as much work as this many libraries, by `cargo build --timings`.
last_crates_weight=170
# The first libraries are tiny, so they say little about the speed of the machine.
crates_for_estimate=100

# Reads cargo's JSON messages. Prints the number of finished crates, and of those that this build
# has compiled.
count_crates() {
    awk -F '"' '$4 == "compiler-artifact" && !/"custom-build"/ && !seen[$8]++ { all++; if (/"fresh":false/) compiled++ }
        END { print all + 0, compiled + 0 }' "$1"
}

# `report_progress MESSAGES CRATES` prints a line every 15 s, until the file MESSAGES is gone.
report_progress() {
    local started=$SECONDS next=15 expected=0 elapsed finished compiled rest weight=$last_crates_weight
    # More cores speed up the libraries, but hardly the server.
    [ "$(getconf _NPROCESSORS_ONLN)" -lt 4 ] || weight=$((2 * weight))
    while sleep 0.2 && [ -e "$1" ] && kill -0 $$ 2>/dev/null; do
        elapsed=$((SECONDS - started))
        [ "$elapsed" -ge "$next" ] || continue
        next=$((elapsed + 15)) rest=""
        read -r finished compiled < <(count_crates "$1")
        # The speed is measured while the libraries compile, which is the first of the two builds.
        if grep -q '"build-finished"' "$1"; then
            rest="; the server and the client are the largest"
        elif [ "$finished" -ge "$crates_for_estimate" ] && [ "$compiled" -ge 20 ]; then
            expected=$((elapsed + elapsed * ($2 - finished + weight) / compiled))
        fi
        [ "$expected" -le "$elapsed" ] || rest=", about $(((expected - elapsed + 59) / 60)) min to go$rest"
        printf 'build: %d of %d crates after %s%s\n' "$finished" "$2" "$(minutes "$elapsed")" "$rest"
    done
}
