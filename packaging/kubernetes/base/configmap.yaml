# Generated from the chart by packaging/helm/write-manifests, with the values insecure=true.
# The files in /chart of each server.
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate
data:
  membership: |
    #!/usr/bin/env bash
    # Keeps the members of the ensemble equal to the pods 1 to `replicas` of the stateful set. Runs in each pod.
    #
    #   membership start COMMAND..    runs the server, and adjusts the members beside it
    #   membership stop               before the server is stopped: waits until a pod above `replicas` is no member,
    #                                 and until the quorum can do without this server
    #
    # Only `replicas` decides, so a pod that is restarted, evicted or lost stays a member. All pods try the same
    # change of one version of the configuration, and one succeeds. With QUORATE_MEMBER, the script changes no member.
    #
    # The voters do the same for the stateful set of observers, so that its last pod and dead pods are removed, too. In the
    # pod of an observer, OBSERVER_OF names the stateful set of the voters, and the script only starts the server.
    #
    # If SHARED_PASSWORD_FILE is set, that file becomes the operator's password of the server, for the job that takes backups.
    set -uo pipefail

    set_name=${OBSERVER_OF:-${HOSTNAME%-*}}
    # As in the chart's templates.
    first_observer=101
    observers_name=$set_name-observers
    if ((${#observers_name} > 52)); then
        observers_name=${set_name:0:33}
        observers_name=${observers_name%-}-$(printf %s "$set_name" | sha256sum | head --bytes=8)-observers
    fi
    account=/var/run/secrets/kubernetes.io/serviceaccount
    interval_seconds=3
    # The last known `replicas`.
    record=/data/replicas
    # How long a pod that is to stop waits for the API or for a leader. The stateful set may have been deleted.
    outage_seconds=20

    address_of() {
        echo "$set_name-$1.$set_name-servers${SERVERS_DOMAIN:+.$SERVERS_DOMAIN}:7182"
    }

    # With the namespace, because a wildcard in a certificate needs at least two labels after it.
    address_of_observer() {
        echo "$observers_name-$1.$observers_name-servers.${SERVERS_DOMAIN:-${POD_NAMESPACE:-}.svc}:7182"
    }

    # Whether the address $1 leads to the pod $3 of the set $2. A member keeps its address when SERVERS_DOMAIN changes.
    is_pod() {
        local ending
        for ending in "" ".${POD_NAMESPACE:-}"{,.svc,.svc.cluster.local} ".${SERVERS_DOMAIN:-}"; do
            if [ "$1" = "$2-$3.$2-servers$ending:7182" ]; then return; fi
        done
        return 1
    }

    # Prints `replicas` of a stateful set, or `missing` if the API says that there is no such set.
    ask_for_scale() {
        local scale url=https://kubernetes.default.svc/apis/apps/v1
        url+="/namespaces/$(< $account/namespace)/statefulsets/$1/scale"
        if ! scale=$(wget --quiet --output-document=- --header="Authorization: Bearer $(< $account/token)" \
            --content-on-error --ca-certificate=$account/ca.crt --no-proxy --timeout=3 --tries=3 "$url?pretty=false"); then
            [[ $scale == *'"reason":"NotFound"'* ]] && echo missing
        elif [[ $scale =~ \"spec\":\{\"replicas\":([1-9][0-9]*) ]]; then
            echo "${BASH_REMATCH[1]}"
        else
            echo 0
        fi
    }

    # Prints and records `replicas`. It is 0 while the ensemble is stopped, which leaves its members as they are.
    ask_for_replicas() {
        local count
        count=$(ask_for_scale "$set_name") && [ "$count" != missing ] || return 1
        ((count == 0)) || [ "$(cat $record 2> /dev/null)" = "$count" ] || echo "$count" 2> /dev/null > $record
        echo "$count"
    }

    # Sets `replicas`. A server with data also starts while Kubernetes does not answer, because its data names the members.
    # A server without data waits, because with too few members it could start a second ensemble.
    wait_for_replicas() {
        until replicas=$(ask_for_replicas) && ((replicas > 0)); do
            if [ -e "$QUORATE_DATA_DIR/meta" ]; then
                replicas=$(grep . $record 2> /dev/null || echo 3)
                return
            fi
            echo "membership: cannot read the scale of the stateful set $set_name: allow this pod to reach the API of" \
                "Kubernetes, or set QUORATE_MEMBER and use \`quorate reconfig\`" >&2
            sleep $interval_seconds
        done
    }

    # Sets `version`, and for each pod that is a member `states[ID]`: `voter`, `observer`, `candidate` for an
    # observer that is up to date, or `foreign` at another address. Sets `quorum`, and `others` and `others_up` to the
    # numbers of the other voters, and of those among them that can vote now. Fails without a leader, and during a change.
    # Pods of the set of observers are `foreign`, and have their membership in `observers[ID]`.
    read_members() {
        local json member id
        if ! json=$(quorate members --output json 2>&1); then
            [ "$json" = "${logged:-}" ] || echo "membership: cannot read the members: $json" >&2
            logged=$json
            return 1
        fi
        [[ $json =~ \"version\":\"([^\"]+)\",\"pending_version\":null,\"quorum\":([0-9]+).*\"leader_id\":[0-9] ]] || return 1
        version=${BASH_REMATCH[1]} quorum=${BASH_REMATCH[2]} others=0 others_up=0
        states=() observers=()
        while read -r member; do
            id=${member%%,*}
            id=${id##*:}
            if ((id != QUORATE_SERVER_ID)) && [[ $member == *'"membership":"participant"'* ]]; then
                ((others += 1))
                if [[ $member =~ \"(leading|following)\".*\"synchronizing\":false,\"amnesiac\":false ]]; then ((others_up += 1)); fi
            fi
            if [[ $member =~ \"peer\":\"([^\"]+) ]] && ! is_pod "${BASH_REMATCH[1]}" "$set_name" "$id"; then
                states[id]=foreign
                if is_pod "${BASH_REMATCH[1]}" "$observers_name" "$id" && [[ $member =~ \"membership\":\"(observer|participant) ]]; then
                    observers[id]=${BASH_REMATCH[1]}
                fi
                continue
            fi
            case $member in
                *'"membership":"participant"'*) states[id]=voter ;;
                *'"role":"observing","membership":"observer"'*'"synchronizing":false'*) states[id]=candidate ;;
                *'"membership":"observer"'*) states[id]=observer ;;
            esac
        done < <(grep --only-matching '"server_id":[^}]*' <<< "$json")
    }

    # Adds to `changes` what the set of observers needs. Without an answer of the API, the observers stay as they are.
    plan_observers() {
        local count end id
        count=$(ask_for_scale "$observers_name") || return
        end=$((first_observer + ${count/missing/0}))
        for ((id = first_observer; id < end && id <= 255; id++)); do
            if [[ -z ${states[id]:-} || ${observers[id]:-} == participant ]]; then
                changes+=(--add "$id=$(address_of_observer "$id"):observer")
            fi
        done
        for id in "${!observers[@]}"; do
            if ((id >= end)); then changes+=(--remove "$id"); fi
        done
    }

    # Without an auth file, a change of members needs the operator's password once a client has set an ACL. The script calls
    # only the server in its own pod, so it uses that server's password, unless the pod has other credentials.
    reconfig() {
        local password=$QUORATE_DATA_DIR/operator.password
        if [ -z "${QUORATE_TOKEN_FILE:-}${QUORATE_TOKEN:-}${QUORATE_PASSWORD_FILE:-}" ] && [ -e "$password" ]; then
            set -- --password-file "$password" "$@"
        fi
        quorate reconfig "$@"
    }

    # Makes one change. A new pod is an observer until it is up to date, so one that cannot start counts in no quorum.
    adjust_members() {
        local replicas id changes=()
        # The members first: a change for an outdated `replicas` then has an outdated version, and undoes no newer one.
        read_members && replicas=$(ask_for_replicas) && ((replicas > 0)) || return
        for ((id = 1; id <= replicas; id++)); do
            case ${states[id]:-} in
                "") changes+=(--add "$id=$(address_of "$id"):observer") ;;
                candidate) changes+=(--add "$id=participant") ;;
            esac
        done
        for id in "${!states[@]}"; do
            if ((id > replicas)) && [ "${states[id]}" != foreign ]; then changes+=(--remove "$id"); fi
        done
        ((${#changes[@]} > 0)) || plan_observers
        ((${#changes[@]} > 0)) || return
        echo "membership: replicas is $replicas: quorate reconfig ${changes[*]}" >&2
        reconfig --if-version "$version" "${changes[@]}" > /dev/null
    }

    # In a cluster with IPv6, probes and services use the pod's address of that family. `[::]` also accepts IPv4.
    listen_on_ipv6() {
        local name
        for name in "${!QUORATE_@}"; do
            if [[ ${!name} =~ ^0\.0\.0\.0:([0-9]+)$ ]]; then export "$name=[::]:${BASH_REMATCH[1]}"; fi
        done
    }

    # A full disk must neither destroy an installed password, nor keep the server down.
    install_shared_password() {
        local password=$QUORATE_DATA_DIR/operator.password
        if cmp --silent "$SHARED_PASSWORD_FILE" "$password"; then return; fi
        if ! { mkdir --parents "$QUORATE_DATA_DIR" && install --mode=600 "$SHARED_PASSWORD_FILE" "$password"; }; then
            echo "membership: cannot write $password: this server may refuse backups until its next start" >&2
        fi
    }

    start() {
        local replicas id members=()
        if [ -n "${SHARED_PASSWORD_FILE:-}" ]; then install_shared_password; fi
        if [[ ${POD_IP:-} == *:* ]]; then listen_on_ipv6; fi
        if [ -n "${QUORATE_MEMBER:-}" ]; then exec "$@"; fi
        # The first process of a container ignores signals for which it has no handler.
        trap exit TERM
        wait_for_replicas
        if [ -n "${OBSERVER_OF:-}" ]; then
            members=("$QUORATE_SERVER_ID=$(address_of_observer "$QUORATE_SERVER_ID"):observer")
        else
            ((replicas >= QUORATE_SERVER_ID)) || replicas=$QUORATE_SERVER_ID
            while sleep $interval_seconds; do adjust_members; done &
        fi
        for ((id = 1; id <= replicas; id++)); do members+=("$id=$(address_of "$id")"); done
        QUORATE_MEMBER=$(IFS=,; echo "${members[*]}") exec "$@"
    }

    # Waiting helps only while another voter is down: one or two servers never have a quorum without this one.
    quorum_needs_this_server() {
        ((others_up < quorum && others_up < others))
    }

    # The server keeps running meanwhile, because its removal may need its vote. The log of the pod is that of process 1.
    stop() {
        local replicas is_leaving has_told='' deadline=$((SECONDS + outage_seconds))
        if [ -n "${QUORATE_MEMBER:-}" ] && read_members && ! quorum_needs_this_server; then return; fi
        while ((SECONDS < deadline)); do
            replicas=$(ask_for_replicas)
            [ "$replicas" != 0 ] || return 0
            # Without an answer of the API, the pod may be above `replicas`.
            is_leaving=$((QUORATE_SERVER_ID > ${replicas:-0}))
            if [ -n "${QUORATE_MEMBER:-}" ]; then is_leaving=0; fi
            if read_members; then
                if ((is_leaving)) && [ "${states[QUORATE_SERVER_ID]:-foreign}" != foreign ]; then
                    :
                elif ! quorum_needs_this_server; then
                    return
                elif [ -z "$has_told" ]; then
                    echo "membership: the quorum needs this server: it stops when the other voters are back" > /proc/1/fd/2
                    has_told=yes
                fi
                if [ -n "$replicas" ]; then deadline=$((SECONDS + outage_seconds)); fi
            elif [ -n "$replicas" ] && ((is_leaving)); then
                deadline=$((SECONDS + outage_seconds))
            fi
            sleep 1
        done
    }

    case ${1:-} in
        start) start "${@:2}" ;;
        stop) stop ;;
        *) echo "usage: membership start COMMAND.. | membership stop" >&2; exit 2 ;;
    esac
