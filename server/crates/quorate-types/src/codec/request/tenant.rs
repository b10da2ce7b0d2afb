//! The binary format of changes of tenants.

use alloc::vec::Vec;
use bytes::BufMut;

use super::caller::tenant_name;
use crate::codec::{self, DecodeError, Reader, put_option_u64};
use crate::{TenantChange, TenantLimits, Zxid};

const CREATE_TENANT: u8 = 1;
const UPDATE_TENANT: u8 = 2;
const DELETE_TENANT: u8 = 3;
const REVOKE: u8 = 4;
const REVOKE_DATED: u8 = 5;

/// Encodes `suspended: None`.
const KEEP_STATE: u8 = 2;

pub(super) fn put_tenant_change(out: &mut Vec<u8>, change: &TenantChange) {
    match change {
        TenantChange::Create { name, limits, adopt } => {
            out.put_u8(CREATE_TENANT);
            codec::put_text(out, name.as_str());
            put_limits(out, limits);
            out.put_u8(u8::from(*adopt));
        }
        TenantChange::Update { name, limits, suspended, if_mzxid } => {
            out.put_u8(UPDATE_TENANT);
            codec::put_text(out, name.as_str());
            out.put_u8(u8::from(limits.is_some()));
            if let Some(limits) = limits {
                put_limits(out, limits);
            }
            out.put_u8(suspended.map_or(KEEP_STATE, u8::from));
            put_option_u64(out, if_mzxid.map(|zxid| zxid.0));
        }
        TenantChange::Delete { name } => {
            out.put_u8(DELETE_TENANT);
            codec::put_text(out, name.as_str());
        }
        TenantChange::Revoke { tenant, subject, issued_s } => {
            out.put_u8(if issued_s.is_some() { REVOKE_DATED } else { REVOKE });
            // An empty text encodes `None`: a tenant's name and a subject are never empty.
            codec::put_text(out, tenant.as_ref().map_or("", |tenant| tenant.as_str()));
            codec::put_text(out, subject.as_deref().unwrap_or_default());
            if let Some(issued_s) = issued_s {
                out.put_u64_le(*issued_s);
            }
        }
    }
}

pub(super) fn read_tenant_change(reader: &mut Reader) -> Result<TenantChange, DecodeError> {
    let kind = reader.u8()?;
    let name = reader.text()?;
    Ok(match kind {
        CREATE_TENANT => TenantChange::Create {
            name: tenant_name(&name)?,
            limits: read_limits(reader)?.into(),
            adopt: reader.bool()?,
        },
        UPDATE_TENANT => TenantChange::Update {
            name: tenant_name(&name)?,
            limits: if reader.bool()? { Some(read_limits(reader)?.into()) } else { None },
            suspended: match reader.u8()? {
                0 => Some(false),
                1 => Some(true),
                KEEP_STATE => None,
                _ => return Err(DecodeError::Invalid("state of a tenant")),
            },
            if_mzxid: reader.option_u64()?.map(Zxid),
        },
        DELETE_TENANT => TenantChange::Delete { name: tenant_name(&name)? },
        REVOKE | REVOKE_DATED => TenantChange::Revoke {
            tenant: if name.is_empty() { None } else { Some(tenant_name(&name)?) },
            subject: Some(reader.text()?).filter(|subject| !subject.is_empty()),
            issued_s: if kind == REVOKE_DATED { Some(reader.u64()?) } else { None },
        },
        _ => return Err(DecodeError::Invalid("change of a tenant")),
    })
}

fn put_limits(out: &mut Vec<u8>, limits: &TenantLimits) {
    let TenantLimits { znodes, bytes, sessions, watches, streams, request_rate, write_rate } = *limits;
    for limit in [znodes, bytes, sessions, watches, streams, request_rate, write_rate] {
        put_option_u64(out, limit);
    }
}

fn read_limits(reader: &mut Reader) -> Result<TenantLimits, DecodeError> {
    Ok(TenantLimits {
        znodes: reader.option_u64()?,
        bytes: reader.option_u64()?,
        sessions: reader.option_u64()?,
        watches: reader.option_u64()?,
        streams: reader.option_u64()?,
        request_rate: reader.option_u64()?,
        write_rate: reader.option_u64()?,
    })
}
