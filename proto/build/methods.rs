//! Generates the enums of `src/rpc.rs` from the services of the public API.
//!
//! Each method has its own types for requests and responses, which `buf lint` checks. So one name serves for a
//! method's variant in all enums.

use prost_types::{FileDescriptorProto, FileDescriptorSet};

struct Service {
    /// Such as `Znode`, for `ZnodeService`.
    name: String,
    methods: Vec<Method>,
}

struct Method {
    /// Such as `Get`.
    name: String,
    /// Such as `Method::Znode(ZnodeMethod::Get)`.
    variant: String,
    /// Such as `/quorate.v1.ZnodeService/Get`.
    path: String,
    /// Whether its response has the field `header`.
    has_header: bool,
}

pub fn generate(descriptors: &FileDescriptorSet) -> String {
    let services = services(descriptors);
    let methods: Vec<&Method> = services.iter().flat_map(|service| &service.methods).collect();
    let mut code = method_enum(&services, &methods);
    code += &lines(&services, service_enum);
    code += &message_enum("Request", &methods);
    code += &message_enum("Response", &methods);
    code += &response_decoder(&methods);
    code += &lines(&methods, |method| message_traits(method));
    code
}

fn services(descriptors: &FileDescriptorSet) -> Vec<Service> {
    let mut services = Vec::new();
    for file in &descriptors.file {
        for service in &file.service {
            let name = service.name().trim_end_matches("Service").to_owned();
            let methods = service.method.iter().map(|method| Method {
                name: method.name().to_owned(),
                variant: format!("Method::{name}({name}Method::{})", method.name()),
                path: format!("/{}.{}/{}", file.package(), service.name(), method.name()),
                has_header: has_header(file, &format!("{}Response", method.name())),
            });
            let methods = methods.collect();
            services.push(Service { name, methods });
        }
    }
    services
}

fn has_header(file: &FileDescriptorProto, response: &str) -> bool {
    let response = file.message_type.iter().find(|message| message.name() == response);
    let response = response.expect("a response is in the file of its service");
    response.field.iter().any(|field| field.name() == "header" && field.type_name() == ".quorate.v1.ReplyHeader")
}

fn method_enum(services: &[Service], methods: &[&Method]) -> String {
    let variants = lines(services, |Service { name, .. }| format!("{name}({name}Method),"));
    let to_paths = lines(methods, |Method { variant, path, .. }| format!("{variant} => {path:?},"));
    let from_paths = lines(methods, |Method { variant, path, .. }| format!("{path:?} => Some({variant}),"));
    format!(
        "/// A method of the public API.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Method {{ {variants} }}

        impl Method {{
            /// The path of its calls in HTTP/2.
            pub fn path(self) -> &'static str {{
                match self {{ {to_paths} }}
            }}

            pub fn from_path(path: &str) -> Option<Method> {{
                match path {{ {from_paths} _ => None }}
            }}
        }}\n"
    )
}

fn service_enum(Service { name, methods }: &Service) -> String {
    let variants = lines(methods, |Method { name, .. }| format!("{name},"));
    format!("#[derive(Clone, Copy, Debug, PartialEq, Eq)] pub enum {name}Method {{ {variants} }}")
}

/// `kind` is `Request` or `Response`.
fn message_enum(kind: &str, methods: &[&Method]) -> String {
    let variants = lines(methods, |Method { name, .. }| format!("{name}(Box<v1::{name}{kind}>),"));
    let encoders = lines(methods, |Method { name, .. }| format!("Self::{name}(message) => framing::encode(message),"));
    format!(
        "/// A message of any method.
        #[derive(Debug)]
        pub enum {kind} {{ {variants} }}

        impl {kind} {{
            /// Returns the message with its prefix.
            pub fn encode(&self) -> Bytes {{
                match self {{ {encoders} }}
            }}
        }}\n"
    )
}

fn response_decoder(methods: &[&Method]) -> String {
    let decoders = lines(methods, |Method { name, variant, .. }| {
        format!("{variant} => Message::decode(encoded).map(Response::{name}),")
    });
    format!(
        "impl Response {{
            /// Decodes a message without its prefix.
            pub fn decode(method: Method, encoded: Bytes) -> Result<Response, prost::DecodeError> {{
                match method {{ {decoders} }}
            }}
        }}\n"
    )
}

fn message_traits(Method { name, variant, has_header, .. }: &Method) -> String {
    let header = if *has_header { "self.header" } else { "None" };
    let conversions = |kind: &str| {
        format!(
            "fn into_variant(self) -> {kind} {{
                {kind}::{name}(Box::new(self))
            }}

            fn from_variant(any: {kind}) -> Result<Self, Status> {{
                if let {kind}::{name}(message) = any {{ Ok(*message) }} else {{ Err(of_another_method()) }}
            }}"
        )
    };
    format!(
        "impl RequestMessage for v1::{name}Request {{
            type Response = v1::{name}Response;
            const METHOD: Method = {variant};
            {}
        }}

        impl ResponseMessage for v1::{name}Response {{
            {}

            fn reply_header(&self) -> Option<v1::ReplyHeader> {{
                {header}
            }}
        }}",
        conversions("Request"),
        conversions("Response"),
    )
}

fn lines<T>(items: &[T], line: impl Fn(&T) -> String) -> String {
    items.iter().map(|item| line(item) + "\n").collect()
}
