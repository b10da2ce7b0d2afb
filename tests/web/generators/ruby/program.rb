# frozen_string_literal: true

# Uses the stubs that protoc generates. Argument: the address of a server.

%w[lock session watch znode].each { |name| require "quorate/v1/#{name}_services_pb" }

V1 = Quorate::V1

def equal(actual, expected)
  raise "expected #{expected.inspect}, got #{actual.inspect}" unless actual == expected
end

def status
  yield
  GRPC::Core::StatusCodes::OK
rescue GRPC::BadStatus => e
  e.code
end

def connect(service)
  service::Stub.new(ARGV[0], :this_channel_is_insecure, timeout: 60)
end

znodes = connect(V1::ZnodeService)
created = znodes.create(V1::CreateRequest.new(path: '/config', data: 'grün'.b))
equal znodes.get(V1::GetRequest.new(path: '/config')).data, 'grün'.b

watch = { watch_id: 1, path: '/config', kind: :WATCH_KIND_NODE, with_data: true, start_zxid: created.stat.mzxid }
responses = connect(V1::WatchService).subscribe(V1::SubscribeRequest.new(watches: [watch]))
znodes.set_data(V1::SetDataRequest.new(path: '/config', data: "\xff\x00".b))
equal znodes.get(V1::GetRequest.new(path: '/config')).data, "\xff\x00".b
event = responses.lazy.flat_map { |response| response.items.to_a }.find(&:events).events.events.first
equal [event.type, event.data], [:EVENT_TYPE_CHANGED, "\xff\x00".b]

locks = connect(V1::LockService)
request = V1::AcquireRequest.new(path: '/jobs/report', timeout_ms: 60_000)
held = locks.acquire(request)
equal status { locks.acquire(request) }, GRPC::Core::StatusCodes::ALREADY_EXISTS

sessions = connect(V1::SessionService)
touch = V1::TouchRequest.new(session: held.hold.session)
equal sessions.touch(touch).timeout_ms, 60_000
locks.release(V1::ReleaseRequest.new(hold: held.hold))
equal status { sessions.touch(touch) }, GRPC::Core::StatusCodes::FAILED_PRECONDITION
equal locks.acquire(request).token > held.token, true
