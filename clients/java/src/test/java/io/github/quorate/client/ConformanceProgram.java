package io.github.quorate.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonNull;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.github.quorate.client.internal.Calls;
import io.github.quorate.client.internal.Messages;
import io.github.quorate.client.internal.Rpc;
import io.github.quorate.client.internal.proto.CommonProto.Consistency;
import io.github.quorate.client.internal.proto.CommonProto.RequestId;
import io.github.quorate.client.internal.proto.CommonProto.RequestOptions;
import io.github.quorate.client.internal.proto.CommonProto.SessionCredential;
import io.github.quorate.client.internal.proto.CommonProto.ZxidBound;
import io.github.quorate.client.internal.proto.SessionProto.KeepAliveResponse;
import io.github.quorate.client.internal.proto.SessionProto.OpenResponse;
import io.github.quorate.client.internal.proto.WatchProto.WatchCreate;
import io.github.quorate.client.internal.proto.ZnodeProto.CheckRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.CreateRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.DeleteRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.ExistsRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.GetAclRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.GetRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.ListChildrenRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.MultiOperation;
import io.github.quorate.client.internal.proto.ZnodeProto.MultiReadRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.MultiResult;
import io.github.quorate.client.internal.proto.ZnodeProto.ReadOperation;
import io.github.quorate.client.internal.proto.ZnodeProto.SetAclRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.SetDataRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.StreamTreeRequest;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/** Runs operations of the conformance vectors, which it reads from standard input. */
public final class ConformanceProgram {
  private static final SessionCredential UNKNOWN_SESSION =
      SessionCredential.newBuilder()
          .setSessionId(0x01000000deadbeefL)
          .setSecret(
              ByteString.copyFrom(new byte[] {7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7}))
          .build();

  /** For calls whose options contain the ACL. */
  private static final Acl REPLACED_BY_OPTIONS = new Acl(List.of());

  private final QuorateClient client;
  private final Map<String, SessionCredential> sessions = new HashMap<>();
  private final List<Session> keptSessions = new ArrayList<>();
  private final Map<String, Watch> watches = new HashMap<>();

  private ConformanceProgram(QuorateClient client) {
    this.client = client;
  }

  /** Starts the program with the addresses of the servers. */
  public static void main(String... arguments) throws IOException {
    Gson gson = new GsonBuilder().serializeNulls().disableHtmlEscaping().create();
    var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    var output = new PrintStream(System.out, true, UTF_8);
    try (var client = QuorateClient.connect(arguments[0].split(","))) {
      var program = new ConformanceProgram(client);
      for (String line = input.readLine(); line != null; line = input.readLine()) {
        output.println(gson.toJson(program.reply(gson.fromJson(line, JsonObject.class))));
      }
    }
  }

  private JsonObject reply(JsonObject request) {
    JsonObject reply = Json.object("id", request.get("id"));
    try {
      var arguments = new Arguments(request.getAsJsonObject("arguments"));
      reply.add("result", run(request.get("op").getAsString(), arguments));
    } catch (QuorateException e) {
      JsonObject error = Json.object("reason", new JsonPrimitive(e.reason().name()));
      if (e.path() != null) {
        error.addProperty("path", e.path());
      }
      reply.add("error", error);
    }
    return reply;
  }

  private JsonElement run(String op, Arguments arguments) {
    return switch (op) {
      case "open_session" -> openSession(arguments);
      case "keep_alive" -> keepAlive(session(arguments));
      case "close_session" -> {
        Blocking.await(sessionCalls().close(session(arguments)));
        yield new JsonObject();
      }
      case "keep_session" -> keepSession(arguments);
      case "cache" -> cache(arguments);
      case "leader" -> leader(arguments);
      case "watch" -> watch(arguments);
      case "events" -> events(arguments);
      case "cancel" -> {
        Watch watch = watches.get(arguments.text("watch"));
        watch.close();
        yield nextEvent(watch);
      }
      case "end_case" -> {
        endCase();
        yield new JsonObject();
      }
      default -> Blocking.await(call(op, arguments));
    };
  }

  private CompletableFuture<? extends JsonElement> call(String op, Arguments arguments) {
    ZnodeCalls znodes = znodes(arguments);
    String path = arguments.path();
    return switch (op) {
      case "create" ->
          znodes
              .create(path, arguments.data(), arguments.options(CreateRequest.getDescriptor()))
              .thenApply(
                  created -> {
                    JsonObject json = Json.object("path", new JsonPrimitive(created.path()));
                    json.add("stat", Json.stat(created.stat()));
                    return json;
                  });
      case "get" ->
          znodes
              .get(path)
              .thenApply(
                  znode -> {
                    JsonObject json = Json.object("data", Json.data(znode.data()));
                    json.add("stat", Json.stat(znode.stat()));
                    return json;
                  });
      case "exists" ->
          znodes
              .exists(path)
              .thenApply(
                  stat ->
                      stat.map(found -> Json.object("stat", Json.stat(found)))
                          .orElseGet(JsonObject::new));
      case "set" ->
          znodes
              .set(path, arguments.data(), arguments.options(SetDataRequest.getDescriptor()))
              .thenApply(ConformanceProgram::setResult);
      case "delete" ->
          znodes
              .delete(path, arguments.options(DeleteRequest.getDescriptor()))
              .thenApply(count -> Json.object("deleted", new JsonPrimitive(count)));
      case "list" -> list(znodes, arguments);
      case "get_acl" ->
          znodes
              .acl(path)
              .thenApply(
                  found -> {
                    JsonObject json = Json.object("acl", Json.acl(found.acl()));
                    json.add("stat", Json.stat(found.stat()));
                    return json;
                  });
      case "set_acl" -> setAcl(znodes, arguments);
      case "access" ->
          znodes
              .access(path)
              .thenApply(
                  access -> {
                    JsonObject json = Json.object("entries", Json.acl(access.grantedBy()));
                    json.addProperty("perms", Json.perms(access.permissions()));
                    return json;
                  });
      case "multi" -> multi(znodes, arguments);
      case "multi_read" -> multiRead(znodes.calls(), arguments);
      case "sync" -> znodes.sync().thenApply(done -> new JsonObject());
      case "get_ephemerals" ->
          znodes
              .ephemerals(arguments.text("prefix"))
              .thenApply(paths -> Json.object("paths", Json.list(paths, JsonPrimitive::new)));
      case "count" ->
          znodes.count(path).thenApply(count -> Json.object("count", new JsonPrimitive(count)));
      case "tree" ->
          znodes
              .tree(path, arguments.options(StreamTreeRequest.getDescriptor()))
              .thenApply(nodes -> Json.object("nodes", Json.list(nodes, Json::treeNode)));
      default -> throw new IllegalArgumentException("unknown operation " + op);
    };
  }

  private static JsonObject setResult(Stat stat) {
    JsonObject json = Json.object("stat", Json.stat(stat));
    json.addProperty("created", stat.version() == 0);
    return json;
  }

  private static CompletableFuture<JsonObject> list(ZnodeCalls znodes, Arguments arguments) {
    var options = arguments.options(ListChildrenRequest.getDescriptor());
    int limit = (int) arguments.number("limit", 0);
    return znodes
        .childPage(arguments.path(), arguments.text("after"), limit, options)
        .thenApply(
            page -> {
              JsonObject json = Json.object("children", Json.list(page.children(), Json::child));
              json.addProperty("more", page.hasMore());
              json.add("stat", Json.stat(page.stat()));
              return json;
            });
  }

  private static CompletableFuture<JsonObject> setAcl(ZnodeCalls znodes, Arguments arguments) {
    var options = arguments.options(SetAclRequest.getDescriptor());
    return znodes
        .setAcl(arguments.path(), REPLACED_BY_OPTIONS, options)
        .thenApply(stat -> Json.object("stat", Json.stat(stat)));
  }

  private static CompletableFuture<JsonObject> multi(ZnodeCalls znodes, Arguments arguments) {
    var transaction = new Transaction();
    arguments.operations().forEach(operation -> add(transaction, operation));
    return znodes.multi(
        transaction,
        reply -> {
          JsonObject json =
              Json.object("results", Json.list(reply.getResultsList(), ConformanceProgram::result));
          json.addProperty("committed", reply.getCommitted());
          return json;
        });
  }

  private static void add(Transaction transaction, Arguments operation) {
    String path = operation.path();
    switch (operation.text("op")) {
      case "create" -> {
        var options = operation.options(CreateRequest.getDescriptor());
        if (operation.json().has("consistency")) {
          // The server has to reject an operation that has options of its own.
          options = new Options.RequestFields(Map.of("options", commonOptions(operation).build()));
        }
        transaction.create(path, operation.data(), options);
      }
      case "set" ->
          transaction.set(
              path, operation.data(), operation.options(SetDataRequest.getDescriptor()));
      case "delete" -> transaction.delete(path, operation.options(DeleteRequest.getDescriptor()));
      case "set_acl" ->
          transaction.setAcl(
              path, REPLACED_BY_OPTIONS, operation.options(SetAclRequest.getDescriptor()));
      case "check" -> transaction.check(path, operation.options(CheckRequest.getDescriptor()));
      default -> transaction.add(path, MultiOperation.newBuilder());
    }
  }

  private static CompletableFuture<JsonObject> multiRead(Calls calls, Arguments arguments) {
    var request = MultiReadRequest.newBuilder();
    arguments.operations().forEach(operation -> request.addOperations(read(operation)));
    return calls.call(
        Rpc.MULTI_READ,
        common -> request.setOptions(common).build(),
        reply ->
            Json.object("results", Json.list(reply.getResultsList(), ConformanceProgram::result)));
  }

  private static ReadOperation read(Arguments operation) {
    var read = ReadOperation.newBuilder();
    Message.Builder request =
        switch (operation.text("op")) {
          case "get" -> GetRequest.newBuilder();
          case "exists" -> ExistsRequest.newBuilder();
          case "list" -> ListChildrenRequest.newBuilder();
          default -> GetAclRequest.newBuilder();
        };
    var type = request.getDescriptorForType();
    Options.apply(request, operation.options(type));
    request.setField(type.findFieldByName("path"), operation.path());
    for (var field : ReadOperation.getDescriptor().getFields()) {
      if (field.getMessageType().equals(type)) {
        read.setField(field, request.build());
      }
    }
    return read.build();
  }

  private static JsonObject result(MultiResult result) {
    var json = new JsonObject();
    switch (result.getResultCase()) {
      case CREATE -> {
        json.addProperty("path", result.getCreate().getPath());
        json.add("stat", Json.stat(Messages.stat(result.getCreate().getStat())));
      }
      case SET_DATA -> {
        return setResult(Messages.stat(result.getSetData().getStat()));
      }
      case SET_ACL -> json.add("stat", Json.stat(Messages.stat(result.getSetAcl().getStat())));
      case DELETE -> json.addProperty("deleted", result.getDelete().getDeleted());
      case GET -> {
        var get = result.getGet();
        json.add("data", Json.data(Messages.data(get.hasData(), get.getData())));
        json.add("stat", Json.stat(Messages.stat(get.getStat())));
      }
      case EXISTS -> {
        if (result.getExists().hasStat()) {
          json.add("stat", Json.stat(Messages.stat(result.getExists().getStat())));
        }
      }
      case LIST_CHILDREN -> {
        var list = result.getListChildren();
        json.add(
            "children",
            Json.list(list.getChildrenList(), child -> Json.child(Messages.child(child))));
        json.addProperty("more", list.getMore());
        json.add("stat", Json.stat(Messages.stat(list.getStat())));
      }
      case GET_ACL -> {
        json.add("acl", Json.acl(Messages.acl(result.getGetAcl().getAcl().getEntriesList())));
        json.add("stat", Json.stat(Messages.stat(result.getGetAcl().getStat())));
      }
      case ERROR ->
          json.addProperty(
              "error", result.getError().getReason().name().replaceFirst("ERROR_REASON_", ""));
      case CHECK, RESULT_NOT_SET -> {
        // A check has no result.
      }
    }
    return json;
  }

  private ZnodeCalls znodes(Arguments arguments) {
    var calls = ((ZnodeCalls) client.async()).calls();
    RequestOptions.Builder options = commonOptions(arguments);
    if (arguments.json().has("session")) {
      options.setSession(session(arguments));
      // The client's request ids are not valid in a session.
      calls = calls.withIds(null);
    }
    if (arguments.json().has("min_zxid")) {
      var newest = client.transport().newestState();
      long clusterId = newest == null ? 0 : newest.getClusterId();
      options.setMinZxid(
          ZxidBound.newBuilder()
              .setZxid(arguments.number("min_zxid", 0))
              .setClusterId(arguments.number("min_zxid_cluster_id", clusterId)));
    }
    if (arguments.json().has("request_id")) {
      options.setRequestId(requestId(arguments.json().getAsJsonObject("request_id")));
    }
    long timeout = arguments.number("deadline_ms", calls.timeout().toMillis());
    return new ZnodeCalls(
        calls.withOptions(options.build()).withTimeout(Duration.ofMillis(timeout)));
  }

  private static RequestOptions.Builder commonOptions(Arguments arguments) {
    var options = RequestOptions.newBuilder();
    String consistency = arguments.text("consistency");
    return consistency.isEmpty()
        ? options
        : options.setConsistency(
            Consistency.valueOf("CONSISTENCY_" + consistency.toUpperCase(Locale.ROOT)));
  }

  private static RequestId requestId(JsonObject json) {
    var id = RequestId.newBuilder().setSequence(json.get("sequence").getAsLong());
    if (json.has("acknowledged_through")) {
      id.setAcknowledgedThrough(json.get("acknowledged_through").getAsLong());
    }
    if (json.has("client")) {
      byte[] name = json.get("client").getAsString().getBytes(UTF_8);
      byte[] padded = Arrays.copyOf(name, 16);
      Arrays.fill(padded, Math.min(name.length, 16), 16, (byte) '.');
      id.setClientId(ByteString.copyFrom(padded));
    }
    return id.build();
  }

  private SessionCredential session(Arguments arguments) {
    return sessions.getOrDefault(arguments.text("session"), UNKNOWN_SESSION);
  }

  private SessionCalls sessionCalls() {
    return new SessionCalls(((ZnodeCalls) client.async()).calls());
  }

  private JsonObject openSession(Arguments arguments) {
    long millis = arguments.number("timeout_ms", 0);
    OpenResponse opened = Blocking.await(sessionCalls().open(Duration.ofMillis(millis)));
    sessions.put(arguments.text("as"), SessionCalls.credential(opened));
    JsonObject json = Json.object("session_id", Json.unsigned(opened.getSessionId()));
    json.addProperty("timeout_ms", opened.getTimeoutMs());
    return json;
  }

  private JsonObject keepAlive(SessionCredential session) {
    KeepAliveResponse reply = Blocking.await(sessionCalls().keepAlive(session));
    String state = reply.getState().name().replaceFirst("SESSION_STATE_", "");
    JsonObject json = Json.object("state", new JsonPrimitive(state.toLowerCase(Locale.ROOT)));
    json.addProperty("timeout_ms", reply.getTimeoutMs());
    return json;
  }

  private JsonObject keepSession(Arguments arguments) {
    Duration timeout = Duration.ofMillis(arguments.number("timeout_ms", 0));
    keptSessions.add(client.openSession(timeout));
    return new JsonObject();
  }

  private JsonObject cache(Arguments arguments) {
    try (Cache cache = client.cacheTree(arguments.path())) {
      return Json.object("paths", Json.list(cache.all(), znode -> new JsonPrimitive(znode.path())));
    }
  }

  private JsonObject leader(Arguments arguments) {
    try (LeaderWatch leaders = client.followLeader(arguments.path())) {
      for (Optional<Leader> leader : leaders) {
        if (leader.isPresent()) {
          return Json.object("data", new JsonPrimitive(leader.get().text()));
        }
      }
    }
    return Json.object("data", JsonNull.INSTANCE);
  }

  private JsonObject watch(Arguments arguments) {
    try {
      Watch watch = client.watch(arguments.path(), arguments.options(WatchCreate.getDescriptor()));
      watches.put(arguments.text("as"), watch);
      JsonObject json = Json.object("type", new JsonPrimitive("started"));
      json.add("zxid", Json.unsigned(watch.startZxid()));
      return json;
    } catch (QuorateException e) {
      JsonObject json = Json.object("type", new JsonPrimitive("canceled"));
      json.addProperty("error", e.reason().name());
      return json;
    }
  }

  private JsonArray events(Arguments arguments) {
    var events = new JsonArray();
    for (long missing = arguments.number("count", 0); missing > 0; missing--) {
      events.add(nextEvent(watches.get(arguments.text("watch"))));
    }
    return events;
  }

  private static JsonObject nextEvent(Watch watch) {
    Optional<Event> event = watch.next();
    if (event.isPresent()) {
      return Json.event(event.get());
    }
    JsonObject json = Json.object("type", new JsonPrimitive("canceled"));
    json.add("resume_zxid", Json.unsigned(watch.zxid()));
    return json;
  }

  private void endCase() {
    for (SessionCredential session : sessions.values()) {
      try {
        Blocking.await(sessionCalls().close(session));
      } catch (SessionExpiredException e) {
        // The case has closed it.
      }
    }
    sessions.clear();
    keptSessions.forEach(Session::close);
    keptSessions.clear();
    watches.values().forEach(Watch::close);
    watches.clear();
  }
}
