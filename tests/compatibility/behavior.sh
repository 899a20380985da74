# Short scripts as users write them, each below a `## NAME` line. Add scripts; never edit or remove one.
#
# Each runs in bash with pipefail, in its own home directory, after the functions below. They share one broker, with
# the read-only topics of `TOPICS` in behavior.py. A script's own topic and group are called $NAME, and the group's
# committed offsets are recorded. $HOST_TREE stands in for an untuned host, and nothing listens at $CLOSED_ADDRESS.
#
# No result may depend on timing: wait for an event, and print no timestamps, ports or paths.

await() { until "$@"; do sleep 0.05; done; }
has_input() { read -rt 0; }
new_topic() { rpk topic create "$NAME" "$@" >/dev/null; }
new_host() { cp -a "$HOST_TREE" host; }

## group-timeout-with-a-slow-reader
# On a busy machine, the timeout can expire before the first record.
mkfifo pipe
for seconds in 4 16 64; do
  rpk topic consume single -g "$NAME" -o :end --timeout "${seconds}s" -f value >pipe 2>errors &
  { wait $!; status=$?; cat >handled; } <pipe
  [ -s handled ] && break
done
cat handled
cat errors >&2
exit $status

## group-sigterm-with-a-slow-reader
mkfifo pipe
rpk topic consume single -g "$NAME" -f value >pipe &
exec <pipe
await has_input
kill -TERM $!
wait $!
echo "status $?"
cat

## group-sigint-after-reading
set -m # otherwise a background job ignores SIGINT
mkfifo pipe
rpk topic consume single -g "$NAME" -f value >pipe &
set +m
exec <pipe
head -n 1
kill -INT $!
wait $!

## group-reader-exits-without-reading
rpk topic consume single -g "$NAME" -n 1 -f value | await has_input

## group-slow-loop
rpk topic consume jobs -g "$NAME" -o :end -f value | while read -r job; do sleep 0.1; echo "did $job"; done

## group-continues-in-batches
for _ in 1 2; do rpk topic consume jobs -g "$NAME" -n 4 -f value | xargs; done

## group-drained-into-a-file
rpk topic consume jobs -g "$NAME" -o :end -f value >first
rpk topic consume jobs -g "$NAME" -o :end -f value >second
grep -c '' first second

## group-output-to-a-full-disk
rpk topic consume jobs -g "$NAME" -n 3 -f value >/dev/full

## group-exec-stops-at-a-failure
rpk topic consume jobs -g "$NAME" -o :end -f value --exec 'read job; [ $job != 4 ] && echo "did $job"'

## group-lag-with-awk
rpk topic consume jobs -g "$NAME" -n 2 >/dev/null
rpk group describe "$NAME" | awk '$1 == "TOTAL-LAG" { print $2 } $1 == "jobs" { print $2, $3 }'

## group-seek-and-replay
rpk topic consume jobs -g "$NAME" -n 5 >/dev/null
rpk group seek "$NAME" --to start
rpk topic consume jobs -g "$NAME" -n 1 -f value

## group-decodes-values-with-numeric-keys
rpk topic consume invoices -g "$NAME" --use-schema-registry -o :end -f '%k{hex} %v\n'

## group-with-an-unreachable-registry
rpk topic consume invoices -g "$NAME" --use-schema-registry=value -n 1 -f value -X registry.hosts="$CLOSED_ADDRESS"

## decode-values-only
rpk topic consume invoices --use-schema-registry=value -o :end -f value

## display-with-numeric-keys
rpk topic consume invoices --display -o :end -f value

## layout-of-the-help-example
rpk topic consume orders -o :end -f '%k %v\n'

## layout-for-people-with-stderr
rpk topic consume orders -o :end -f '%p:%o key=%k value=%v\n' 2>&1

## layout-with-awk
rpk topic consume orders -o :end -f '%v %o\n' | awk '{ print $NF }'

## consume-json
rpk topic consume orders -n 2 | grep -v timestamp

## consume-into-head
rpk topic consume large -f '%o %v\n' | head -n 2 | cut -c 1-8

## consume-last-record
rpk topic consume jobs -o -1 -n 1 -f value

## consume-offset-range
rpk topic consume jobs -o 2:5 -f value | awk '{ sum += $1 } END { print sum }'

## consume-time-range
rpk topic consume jobs -o @-1h:end -f value 2>&1 | wc -l

## consume-grep
rpk topic consume orders -o :end --grep v:tea -f value

## consume-missing-topic
rpk topic consume missing -n 1

## produce-lines
new_topic
printf 'one\ntwo words\nno newline' | rpk topic produce "$NAME" | sed 's/timestamp [0-9]*/timestamp/'
rpk topic consume "$NAME" -o :end -f value

## produce-keys-and-headers
new_topic
printf 'a 1\nb 2\n' | rpk topic produce "$NAME" -f '%k %v\n' -H source:shell -z zstd -o ''
rpk topic consume "$NAME" -o :end -f '%k=%v %h{%k:%v}\n'

## produce-from-consume
new_topic
layout='%K{big32}%k%V{big32}%v'
rpk topic consume invoices -o :end -f "$layout" | rpk topic produce "$NAME" -f "$layout" -o '%k{hex} %v{hex}\n'

## produce-csv
new_topic
printf 'id,name\n1,"Lee, Ann"\n' | rpk topic produce "$NAME" -f csv -o '%v\n'

## produce-csv-with-a-bar-in-a-cell
new_topic
printf 'command\nls\nls | wc\n' | rpk topic produce "$NAME" -f csv -o '%v\n' >stored && cat stored

## query-as-csv
rpk topic query 'select count(*) as records from jobs' --format csv

## topic-create-twice
rpk topic create "$NAME" -p 2
rpk topic create "$NAME" --if-not-exists >/dev/null && rpk topic create "$NAME" >/dev/null

## topic-list-and-delete-with-xargs
new_topic -p 3
rpk topic list | awk -v name="$NAME" '$1 == name && $2 == 3 { print $1 }' | xargs rpk topic delete

## topic-config-with-awk
new_topic -c retention.bytes=1000000 -c retention.ms=3600000
rpk topic describe "$NAME" -c | awk '/retention.bytes|retention.ms/ { print $2 }'

## topic-configs-create-another-topic
rpk topic describe jobs -c | awk 'NR > 1 { print "-c", $1 "=" $2 }' | xargs rpk topic create "$NAME" >/dev/null

## topic-watermark-with-awk
rpk topic describe jobs -p | awk 'NR > 1 { print $1, $NF }'

## cluster-property-in-a-variable
value=$(rpk cluster config get auto_create_topics_enabled 2>&1) && echo "[$value]"

## container-start-status-purge
unset "${!RPK_@}"
trap 'rpk container purge --yes &>/dev/null' EXIT
rpk container start --any-port --topic greetings:1 &>/dev/null || exit
rpk container status | awk '{ print $1, $2, NF, $NF ~ /:/ }'
echo hello | rpk topic produce greetings -o '%o %v\n'

## container-run-passes-on-the-status
unset "${!RPK_@}"
rpk container run -- sh -c 'rpk topic create inside && exit 7'

## tune-plan-apply-revert
new_host
echo 'rpk: {tune_swappiness: true}' >node.yaml
rpk redpanda tune all --root host --config node.yaml --dry-run 2>/dev/null | awk '{ print $1, $2, $3, $4 }'
rpk redpanda tune all --root host --config node.yaml | awk '$1 == "swappiness" { print $2 }'
cat host/proc/sys/vm/swappiness
rpk redpanda tune revert --root host >/dev/null && cat host/proc/sys/vm/swappiness

## tune-without-a-config-file
new_host
rpk redpanda tune all --root host
echo "status $?"
cat host/proc/sys/vm/swappiness

## check-with-awk
rpk redpanda check --root "$HOST_TREE" | awk '/^(Swappiness|Clock Source)  / { print $1, $(NF - 1), $NF }'

## group-slow-job-fails
# The job outlasts the ten seconds that a reader has to begin.
rpk topic consume jobs -g "$NAME" -f value | { read -r job; echo "began $job"; sleep 13; exit 1; }

## group-slow-job-fails-after-the-read-ends
rpk topic consume jobs -g "$NAME" -o :end -f value | { read -r job; echo "began $job"; sleep 13; exit 1; }

## group-reader-that-keeps-up-sees-no-warning
rpk topic consume jobs orders -g "$NAME" -o :end -f value | sort

## time-range-with-a-backfill
new_topic -c retention.ms=-1
for second in {10..29} 10; do printf '17000000%d000 %600000s\n' "$second" x; done | rpk topic produce "$NAME" -f '%d %v\n' -o ''
rpk topic consume "$NAME" -o @1700000010000:1700000011000 -f '%o\n'

## time-range-of-a-large-ordered-topic
new_topic -c retention.ms=-1
for second in {10..99}; do printf '17000000%d000 %600000s\n' "$second" x; done | rpk topic produce "$NAME" -f '%d %v\n' -o ''
rpk topic consume "$NAME" -o @1700000010000:1700000020000 -f '%o\n' | xargs

## produce-csv-below-a-title
new_topic
printf 'Orders\nid|item\n1|tea\n' | rpk topic produce "$NAME" -f csv -o '%v\n'

## produce-csv-that-a-second-separator-fits
new_topic
printf 'id;r,g,b\n1;255,0,0\n' | rpk topic produce "$NAME" -f csv -o '%v\n'

## produce-csv-with-a-decimal-comma
new_topic
printf 'id;item;price, net\n1;tea;2,50\n' | rpk topic produce "$NAME" -f csv -o '%v\n'

## query-as-csv-changes-a-value
rpk topic query "select '+49 30 1234'" --format csv --no-headers

## acl-delete-with-an-empty-principal
rpk security acl create --allow-principal ann,bob --topic "$NAME" --operation read &>/dev/null
rpk security acl delete --allow-principal "" --topic "$NAME" --no-confirm >/dev/null
echo "status $?"
rpk security acl list --topic "$NAME" | awk 'NR > 1 { print $1 }' | sort

## acl-list-with-an-empty-principal-and-delete-without-one
rpk security acl create --allow-principal ann,bob --topic "$NAME" --operation read &>/dev/null
rpk security acl list --allow-principal "" --topic "$NAME" | grep -c User:
rpk security acl delete --topic "$NAME" --no-confirm | grep -c User:

## acl-delete-with-an-empty-principal-in-compatibility-mode
rpk security acl create --allow-principal ann,bob --topic "$NAME" --operation read &>/dev/null
RPK_COMPAT=rpk rpk security acl delete --allow-principal "" --topic "$NAME" --no-confirm | grep -c User:

## trim-with-empty-partitions
new_topic -p 1
echo kept | rpk topic produce "$NAME" >/dev/null
rpk topic trim-prefix "$NAME" -o end -p "" --no-confirm

## group-seek-with-empty-topics
rpk topic consume jobs -g "$NAME" -n 5 >/dev/null
rpk group seek "$NAME" --to start --topics ""

## stopped-profile-reaches-another-cluster
unset "${!RPK_@}"
trap 'for each in shop blog; do rpk container purge --name $each --yes; done &>/dev/null' EXIT
rpk container start --name shop --any-port &>/dev/null || exit
address=$(rpk container status --name shop | awk 'NR == 2 { print $3 }')
rpk container stop --name shop &>/dev/null
rpk container start --name blog --kafka-ports "${address#*:}" --{admin,rpc,proxy,schema-registry}-ports=any --topic a:1 --topic b:1 &>/dev/null || exit
rpk topic delete a --profile rpk-container-shop 2>/dev/null
echo "named: status $?"
rpk profile use rpk-container-shop &>/dev/null
rpk topic delete b

## stopped-profile-with-an-explicit-address
brokers=$RPK_BROKERS
new_topic
unset "${!RPK_@}"
trap 'rpk container purge --yes &>/dev/null' EXIT
rpk container start --any-port --topic own:1 &>/dev/null || exit
rpk topic delete own --profile rpk-container
rpk container stop &>/dev/null
rpk topic delete "$NAME" --profile rpk-container -X brokers="$brokers"

## container-port-that-was-busy-once
unset "${!RPK_@}"
other() { HOME=$PWD/other XDG_STATE_HOME= XDG_CONFIG_HOME= rpk container "$@" &>/dev/null; }
port() { rpk container status | awk 'NR == 2 { sub(/.*:/, "", $3); print $3 }'; }
restart() { rpk container stop &>/dev/null && rpk container start "$@" &>/dev/null; }
trap 'other purge --yes; rpk container purge --yes &>/dev/null' EXIT
other start --any-port || exit
busy=$(HOME=$PWD/other XDG_STATE_HOME= XDG_CONFIG_HOME= port)
rpk container start --kafka-ports "$busy" --{admin,rpc,proxy,schema-registry}-ports=any &>/dev/null || exit
moved=$(port)
other purge --yes
restart && echo "stays without a flag: $(($(port) == moved))"
restart --kafka-ports "$busy" && echo "returns with a flag: $(($(port) == busy))"

## container-logs-beside-an-own-copy
unset "${!RPK_@}"
trap 'rpk container purge --yes &>/dev/null' EXIT
log=${XDG_STATE_HOME:-$HOME/.local/state}/rpk/container/node-0/broker.log
mkdir -p "${log%/*}"
echo 'previous run' >"$log.1"
seq -f '%099.0f' 200000 >"$log"
rpk container start --any-port &>/dev/null && rpk container stop &>/dev/null || exit
cat "$log.1"
: >"$log"
rpk container logs | wc -l
