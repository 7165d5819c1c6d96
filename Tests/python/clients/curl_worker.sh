#!/usr/bin/env bash
# A worker that needs only curl. It commits every job as the drivers of client_drivers.py do, and obeys the payload `die`.
#
#   curl_worker.sh QUEUE ATTEMPTS LIMIT TTL ENDPOINT…
set -u
queue=$1 attempts=$2 limit=$3 ttl=$4
endpoints=("${@:5}")

# Sets `response`. After a failure, the next call goes to the next member.
post() {
    response=$(curl --silent --noproxy '*' --max-time 3 --json "$2" "http://${endpoints[0]}/v1/$1") && [[ $response != *'"code":'* ]] && return
    endpoints=("${endpoints[@]:1}" "${endpoints[0]}")
    sleep 0.1
    return 1
}

field() { [[ $response =~ \"$1\":\ ?\"?([^\",\}]*) ]] && printf -v "$1" %s "${BASH_REMATCH[1]}"; }

name='' id='' payload='' attempt='' token=''
while true; do
    post queue/take "{\"queue\": \"$queue\", \"ttl_ms\": ${ttl}000, \"attempts\": $attempts, \"limit\": $limit, \"wait_ms\": 1000}" || continue
    field name || continue
    for each in id payload attempt token; do field $each; done
    echo "{\"event\": \"started\", \"job\": \"$id\", \"attempt\": $attempt, \"token\": $token}"
    [[ $payload != die ]] || kill -KILL $$
    # The token makes a repeat harmless, and a job whose commit is given up returns after its time to live.
    finish="{\"finish_jobs\": {\"queue\": \"$queue\", \"jobs\": [{\"name\": \"$name\", \"token\": $token}]}}"
    for _ in 1 2 3; do
        post kv/transact "{\"operations\": [$finish, {\"increment\": {\"key\": \"$queue-done/$id\"}}]}" && break
    done
done
