# A worker without the SDK. Any language that can send HTTP requests can do the same.

# Sends JSON to the sidecar of this program, and keeps its answer.
call() {
  answer=$(curl --silent --fail-with-body --retry 5 --unix-socket "$SPILLWAY_SOCKET" \
    --header 'Content-Type: application/json' --data "$2" "http://localhost/v1/$1") && return
  echo "$1 failed: ${answer:-no answer}" >&2
  return 1
}

# Prints a field of the mail. This is enough for short texts; `jq` reads any JSON.
field() {
  printf '%s\n' "$mail" | sed -n "s/.*\"$1\": *\"\([^\"]*\)\".*/\1/p"
}

while true; do
  # Takes one mail. When there is none, the sidecar answers after 30 s.
  call capabilities/welcome-mails/pull '{"wait": "30s"}' || { sleep 1; continue; }
  mail=$answer
  lease=$(field lease)
  [ -n "$lease" ] || continue

  # Your work goes here. If it takes longer than 45 s, another worker gets the mail too, unless you
  # renew the lease in time: call "leases/$lease/heartbeat" '{}'
  sleep 1
  echo "To: $(field to)  Welcome, $(field name)!" >> outbox.txt

  call "leases/$lease/complete" '{"sentBy": "worker.sh"}'
done
